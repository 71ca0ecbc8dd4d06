-- A bank's accounts: money, history kept by triggers, rights, and repairs of what went wrong before.
CREATE SCHEMA audit;
CREATE EXTENSION pg_trgm;
CREATE TABLE branches (code char(4) PRIMARY KEY, city text);
CREATE TABLE clients (id bigint PRIMARY KEY, name text NOT NULL, born date, branch char(4) REFERENCES branches, tax varchar(11), risk smallint);
CREATE TABLE accounts (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), client bigint NOT NULL REFERENCES clients ON DELETE CASCADE, iban varchar(34) NOT NULL, balance bigint NOT NULL DEFAULT 0, opened timestamptz NOT NULL DEFAULT now(), closed timestamptz, kind varchar(10), CONSTRAINT solvent CHECK (balance >= 0));
CREATE TABLE bookings (id bigint PRIMARY KEY, account uuid NOT NULL, amount numeric(12,2) NOT NULL, day date NOT NULL, text varchar(140), seen bit(3));
CREATE TABLE audit.log (id bigint PRIMARY KEY, what text, at timestamptz DEFAULT now());
CREATE UNLOGGED TABLE sessions (token text, client bigint, until timestamptz);
CREATE INDEX bookings_day ON bookings (day);
CREATE INDEX bookings_text ON bookings USING gin (text gin_trgm_ops);
CREATE INDEX accounts_open ON accounts (kind) WHERE closed IS NULL;
CREATE VIEW rich AS SELECT id, balance FROM accounts WHERE balance > 1000;
INSERT INTO branches VALUES ('0001', 'Köln');
INSERT INTO clients SELECT i, 'Ada', '1990-01-01', '0001', '12', 1 FROM generate_series(1, 12000) i;
INSERT INTO accounts (client, iban) SELECT i, 'DE' || i FROM generate_series(1, 12000) i;
INSERT INTO bookings SELECT i, gen_random_uuid(), 5, '2026-01-01', 'rent', B'101' FROM generate_series(1, 20000) i;
INSERT INTO audit.log SELECT i, 'x' FROM generate_series(1, 15000) i;
INSERT INTO sessions SELECT i, i FROM generate_series(1, 12000) i;

-- file: iban_unique
ALTER TABLE accounts ADD CONSTRAINT accounts_iban UNIQUE (iban);
-- file: client_key_wider
ALTER TABLE clients ALTER COLUMN id TYPE numeric;
-- file: balance_wider
ALTER TABLE accounts ALTER COLUMN balance TYPE numeric(20,0);
-- file: rich_first
DROP VIEW rich;
ALTER TABLE accounts ALTER COLUMN balance TYPE numeric(20,0);
-- file: kind_longer
ALTER TABLE accounts ALTER COLUMN kind TYPE varchar(20);
-- file: text_longer
ALTER TABLE bookings ALTER COLUMN text TYPE text;
-- file: seen_varying
ALTER TABLE bookings ALTER COLUMN seen TYPE varbit;
-- file: booked_for
ALTER TABLE bookings ADD CONSTRAINT bookings_account FOREIGN KEY (account) REFERENCES accounts NOT VALID;
-- file: log_in_its_schema
SET LOCAL search_path = audit, public;
CREATE INDEX log_at ON log (at);
ALTER TABLE log ADD COLUMN who text DEFAULT current_user;
-- file: log_by_name
ALTER TABLE audit.log ALTER COLUMN what SET NOT NULL;
-- file: sessions_kept
ALTER TABLE sessions SET LOGGED;
-- file: sessions_key
ALTER TABLE sessions ADD PRIMARY KEY (token);
-- file: risk_default
ALTER TABLE clients ALTER COLUMN risk SET DEFAULT 1, ADD CONSTRAINT risk_known CHECK (risk IS NOT NULL) NOT VALID;
-- file: risk_proven
ALTER TABLE clients VALIDATE CONSTRAINT risk_known;
ALTER TABLE clients ALTER COLUMN risk SET NOT NULL;
-- file: branch_city
UPDATE branches SET city = 'Bonn' WHERE code = '0001';
ALTER TABLE branches ALTER COLUMN city SET NOT NULL;
-- file: code_longer
ALTER TABLE clients ALTER COLUMN tax TYPE char(11);
-- file: branch_gone
ALTER TABLE clients DROP COLUMN branch;
DROP TABLE branches;
-- file: fees
CREATE TABLE fees (account uuid REFERENCES accounts, cents int NOT NULL);
INSERT INTO fees SELECT id, 100 FROM accounts;
ALTER TABLE fees ADD PRIMARY KEY (account);
-- file: table_exchanged
CREATE TABLE bookings_new (LIKE bookings INCLUDING DEFAULTS);
INSERT INTO bookings_new SELECT * FROM bookings;
ALTER TABLE bookings RENAME TO bookings_old;
ALTER TABLE bookings_new RENAME TO bookings;
-- file: old_bookings
DROP TABLE bookings_old;
-- file: new_key
ALTER TABLE bookings ADD PRIMARY KEY (id);
-- file: closed_accounts
DELETE FROM accounts WHERE closed < now() - interval '10 years';
-- file: tokens_spread
CREATE INDEX ON sessions USING hash (token);
-- file: two_steps
ALTER TABLE clients ADD COLUMN full_name text;
UPDATE clients SET full_name = name WHERE full_name IS NULL;
ALTER TABLE clients ALTER COLUMN full_name SET NOT NULL;
-- file: emptied_and_changed
TRUNCATE sessions;
ALTER TABLE sessions ALTER COLUMN client TYPE text;
-- file: rights
GRANT SELECT ON accounts TO PUBLIC; REVOKE ALL ON clients FROM PUBLIC; ALTER TABLE clients OWNER TO CURRENT_USER;
-- file: generated
ALTER TABLE accounts ADD COLUMN country text GENERATED ALWAYS AS (left(iban, 2)) STORED;
-- file: stats
CREATE STATISTICS of_clients ON born, risk FROM clients; ANALYZE clients;
-- file: checked_twice
ALTER TABLE accounts DROP CONSTRAINT solvent, ADD CONSTRAINT solvent CHECK (balance >= -100);
