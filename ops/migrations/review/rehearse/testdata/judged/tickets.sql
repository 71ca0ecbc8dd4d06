-- A desk for requests: what frameworks generate, with the usual second thoughts.
CREATE TABLE users (id bigserial PRIMARY KEY, email varchar(255) DEFAULT '' NOT NULL, admin boolean, created_at timestamp(6) NOT NULL DEFAULT now());
CREATE TABLE tickets (id bigserial PRIMARY KEY, user_id bigint, title varchar, state int DEFAULT 0 NOT NULL, price numeric(8,2), created_at timestamp(6) NOT NULL DEFAULT now());
CREATE TABLE replies (id serial PRIMARY KEY, ticket_id bigint NOT NULL, body text, position int);
CREATE TABLE labels (id bigserial PRIMARY KEY, name varchar);
CREATE INDEX index_tickets_on_title ON tickets (title);
CREATE INDEX index_tickets_on_created ON tickets (created_at);
CREATE UNIQUE INDEX index_users_on_email ON users (email);
CREATE DOMAIN short_text AS varchar(50);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
INSERT INTO users (email) SELECT i || '@example.org' FROM generate_series(1, 12000) i;
INSERT INTO tickets (user_id, title) SELECT 1 + i % 12000, 'help' FROM generate_series(1, 20000) i;
INSERT INTO replies (ticket_id, body) SELECT 1 + i % 20000, 'ok' FROM generate_series(1, 20000) i;

-- file: add_reference
ALTER TABLE tickets ADD COLUMN assignee_id bigint;
CREATE INDEX index_tickets_on_assignee_id ON tickets (assignee_id);
ALTER TABLE tickets ADD CONSTRAINT fk_rails_assignee FOREIGN KEY (assignee_id) REFERENCES users (id);
-- file: user_key
ALTER TABLE tickets ADD CONSTRAINT fk_rails_user FOREIGN KEY (user_id) REFERENCES users (id) NOT VALID;
-- file: user_key_validated
ALTER TABLE tickets VALIDATE CONSTRAINT fk_rails_user;
-- file: replies_to_bigint
ALTER TABLE replies ALTER COLUMN id TYPE bigint;
-- file: default_changed
ALTER TABLE tickets ALTER COLUMN state SET DEFAULT 1;
-- file: admin_not_null
UPDATE users SET admin = false WHERE admin IS NULL;
ALTER TABLE users ALTER COLUMN admin SET NOT NULL;
-- file: title_limit
ALTER TABLE tickets ALTER COLUMN title TYPE varchar(500);
-- file: title_unlimited
ALTER TABLE tickets ALTER COLUMN title TYPE varchar;
-- file: title_domain
ALTER TABLE labels ALTER COLUMN name TYPE short_text;
-- file: title_sorted
ALTER TABLE tickets ALTER COLUMN title TYPE varchar COLLATE "C";
-- file: rating
ALTER TABLE tickets ADD COLUMN rating positive;
-- file: index_exchanged
DROP INDEX index_tickets_on_created;
CREATE INDEX index_tickets_on_created ON tickets (created_at, state);
-- file: many_at_once
ALTER TABLE users ADD COLUMN locale varchar(5) DEFAULT 'en' NOT NULL, ADD COLUMN zone text, ALTER COLUMN email DROP DEFAULT;
-- file: labels_join
CREATE TABLE labels_tickets (label_id bigint NOT NULL REFERENCES labels, ticket_id bigint NOT NULL REFERENCES tickets, PRIMARY KEY (label_id, ticket_id));
INSERT INTO labels_tickets SELECT 1, id FROM tickets WHERE false;
-- file: seed
INSERT INTO labels (name) VALUES ('bug'), ('wish');
-- file: copied
CREATE TABLE old_replies AS SELECT * FROM replies;
-- file: copied_and_cut
DELETE FROM replies USING old_replies o WHERE o.id = replies.id AND o.id < 50;
-- file: positions
UPDATE replies SET position = id;
-- file: price_money
ALTER TABLE tickets ALTER COLUMN price TYPE int USING (price * 100)::int;
-- file: body_limit
ALTER TABLE replies ALTER COLUMN body TYPE varchar(2000);
-- file: state_checked
ALTER TABLE tickets ADD COLUMN channel text CHECK (channel IN ('mail', 'web'));
-- file: reindexed
REINDEX TABLE tickets;
-- file: reindexed_concurrently
REINDEX TABLE CONCURRENTLY tickets;
-- file: cascade
ALTER TABLE tickets DROP CONSTRAINT fk_rails_user;
-- file: commented
COMMENT ON TABLE tickets IS 'requests'; COMMENT ON COLUMN tickets.title IS 'in a few words';
-- file: column_renamed
ALTER TABLE tickets RENAME COLUMN title TO subject;
CREATE INDEX index_tickets_on_subject ON tickets (lower(subject));
-- file: subject_longer
ALTER TABLE tickets ALTER COLUMN subject TYPE text;
