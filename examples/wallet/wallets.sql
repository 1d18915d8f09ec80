CREATE TABLE wallets (id text PRIMARY KEY, cents bigint NOT NULL);
CREATE TABLE transfers (id text PRIMARY KEY, source text, target text, cents bigint CHECK (cents > 0));
INSERT INTO wallets VALUES ('ann', 1000), ('bob', 0);
