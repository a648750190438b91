import { useState } from "react";
import { api, client, productClient, type User, useSubmit } from "./api.ts";
import { Shop } from "./shop.tsx";

export function App({ initialUser }: { initialUser: User | null }) {
  const [user, setUser] = useState(initialUser);
  function changeUser(next: User | null) {
    // An open connection keeps the permissions that it began with, even though the cookie has changed.
    client.reset();
    productClient.reset();
    setUser(next);
  }
  return (
    <>
      <header>
        <h1>Trail Shop</h1>
        {user && <Logout user={user} onLogout={() => changeUser(null)} />}
      </header>
      {user ? <Shop user={user} /> : <Login onLogin={changeUser} />}
    </>
  );
}

function Login({ onLogin }: { onLogin: (user: User) => void }) {
  const { submit, error, isPending } = useSubmit(async (form) => {
    const { path, ...credentials } = Object.fromEntries(form);
    onLogin(await api<User>("POST", String(path), credentials));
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

function Logout({ user, onLogout }: { user: User; onLogout: () => void }) {
  const { submit, error } = useSubmit(async () => {
    await api("DELETE", "session");
    onLogout();
  });
  return (
    <form className="row" onSubmit={submit}>
      <p role="alert">{error}</p>
      {user.name}
      <button type="submit">Log out</button>
    </form>
  );
}
