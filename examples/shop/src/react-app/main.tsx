import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { api, type User } from "./api.ts";
import { App } from "./app.tsx";
import "./index.css";

const user = await api<User | null>("GET", "session").catch(() => null);

createRoot(document.getElementById("root") as HTMLElement).render(
  <StrictMode>
    <App initialUser={user} />
  </StrictMode>,
);
