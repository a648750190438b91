CREATE TABLE users (id TEXT PRIMARY KEY, name TEXT NOT NULL UNIQUE COLLATE NOCASE, password TEXT NOT NULL);
CREATE TABLE sessions (token TEXT PRIMARY KEY, user TEXT NOT NULL REFERENCES users, expires INTEGER NOT NULL);
CREATE INDEX sessions_by_expiry ON sessions (expires);

-- A projection of the paid invoices. A replay of the handler "sales" fills it again.
CREATE TABLE sales (id TEXT PRIMARY KEY, user TEXT NOT NULL, product TEXT NOT NULL, cents INTEGER NOT NULL);
CREATE INDEX sales_by_user ON sales (user);

-- The books of the stand-in for a payment provider.
CREATE TABLE charges (key TEXT PRIMARY KEY, user TEXT NOT NULL, cents INTEGER NOT NULL);
