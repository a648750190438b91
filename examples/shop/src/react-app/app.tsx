import { api, type User, useSubmit } from "./api.ts";
import { Shop } from "./shop.tsx";

export function App({ user }: { user: User | null }) {
  return (
    <>
      <header>
        <h1>Trail Shop</h1>
        {user && <Logout user={user} />}
      </header>
      {user ? <Shop user={user} /> : <Login />}
    </>
  );
}

function Login() {
  const { submit, error, isPending } = useSubmit(async (form) => {
    const { path, ...credentials } = Object.fromEntries(form);
    await api("POST", String(path), credentials);
    location.reload();
  });
  return (
    <main className="login">
      <form className="card" onSubmit={submit}>
        <h2>Welcome</h2>
        <label>
          Name <input name="name" autoComplete="username" maxLength={40} required />
        </label>
        <label>
          Password{" "}
          <input name="password" type="password" autoComplete="current-password" minLength={8} required />
        </label>
        <p role="alert">{error}</p>
        <button type="submit" name="path" value="session" className="primary" disabled={isPending}>
          Log in
        </button>
        <button type="submit" name="path" value="users" disabled={isPending}>
          Create an account
        </button>
      </form>
    </main>
  );
}

function Logout({ user }: { user: User }) {
  const { submit, error } = useSubmit(async () => {
    await api("DELETE", "session");
    // A reload also closes the connection that has this user's permissions.
    location.reload();
  });
  return (
    <form className="row" onSubmit={submit}>
      <p role="alert">{error}</p>
      {user.name}
      <button type="submit">Log out</button>
    </form>
  );
}
