-- role: mover
-- A shop whose migrations run as a role that owns some tables, and whose application has rights and no table.
DO $$ BEGIN CREATE ROLE landlord; CREATE ROLE tenant LOGIN; CREATE ROLE crew; CREATE ROLE mover LOGIN PASSWORD 'k'; GRANT crew TO mover;
EXCEPTION WHEN duplicate_object OR unique_violation THEN END $$;
GRANT CREATE, USAGE ON SCHEMA public TO mover;
CREATE TABLE houses (id bigint PRIMARY KEY, street text);
CREATE TABLE flats (id bigint PRIMARY KEY, house bigint REFERENCES houses DEFERRABLE INITIALLY DEFERRED, rent int, note text);
CREATE TABLE letters (id bigint PRIMARY KEY, owner text, body text);
CREATE TABLE bills (id bigint PRIMARY KEY, flat bigint, code text, due date, paid boolean);
CREATE TABLE land (id bigint PRIMARY KEY, size int);
CREATE TABLE tools (id bigint PRIMARY KEY, name text);
CREATE VIEW cheap WITH (security_invoker) AS SELECT id, rent FROM flats WHERE rent < 500;
INSERT INTO houses SELECT i, 'a' FROM generate_series(1, 50) i;
INSERT INTO flats SELECT i, 1 + i % 50, i, nullif(i % 7, 0) FROM generate_series(1, 200) i;
INSERT INTO letters SELECT i, CASE WHEN i % 2 = 0 THEN 'mover' ELSE 'tenant' END, 'x' FROM generate_series(1, 40) i;
INSERT INTO bills SELECT i, CASE WHEN i < 90 THEN i ELSE 900 END, CASE WHEN i < 99 THEN 'b' || i ELSE 'same' END, nullif(current_date, current_date), true FROM generate_series(1, 100) i;
INSERT INTO land VALUES (1, 3); INSERT INTO tools VALUES (1, 'saw');
SET CONSTRAINTS ALL IMMEDIATE; ALTER TABLE houses OWNER TO mover; ALTER TABLE flats OWNER TO mover; ALTER TABLE letters OWNER TO mover; ALTER TABLE bills OWNER TO mover;
ALTER VIEW cheap OWNER TO mover; ALTER TABLE land OWNER TO landlord; ALTER TABLE tools OWNER TO crew;
GRANT SELECT ON ALL TABLES IN SCHEMA public TO tenant; GRANT SELECT, INSERT ON land TO mover;
ALTER TABLE letters ENABLE ROW LEVEL SECURITY; ALTER TABLE letters FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON letters USING (owner = current_user);
CREATE FUNCTION rent_of(bigint) RETURNS int LANGUAGE sql AS 'SELECT rent FROM flats WHERE id = $1'; ALTER FUNCTION rent_of(bigint) OWNER TO mover;
CREATE FUNCTION code_of(bigint, text[]) RETURNS text LANGUAGE sql AS 'SELECT code FROM bills WHERE id = $1'; ALTER FUNCTION code_of(bigint, text[]) OWNER TO mover;
REVOKE ALL ON FUNCTION code_of(bigint, text[]) FROM PUBLIC; GRANT EXECUTE ON FUNCTION code_of(bigint, text[]) TO tenant;
CREATE FUNCTION acres() RETURNS bigint LANGUAGE sql AS 'SELECT sum(size) FROM land'; ALTER FUNCTION acres() OWNER TO landlord;
CREATE TYPE soil AS ENUM ('sand', 'clay'); ALTER TYPE soil OWNER TO landlord;
CREATE SCHEMA yard AUTHORIZATION landlord; GRANT USAGE ON SCHEMA yard TO mover;
CREATE SCHEMA cellar AUTHORIZATION mover; GRANT USAGE ON SCHEMA cellar TO tenant;
DO $$ BEGIN EXECUTE format('GRANT CREATE ON DATABASE %I TO mover', current_database()); END $$;

-- file: land_of_another
ALTER TABLE land ADD COLUMN note text;
-- file: land_gets_a_row
INSERT INTO land VALUES (2, 4);
-- file: land_changed
UPDATE land SET size = 5;
-- file: land_indexed
CREATE INDEX land_size ON land (size);
-- file: land_referred_to
CREATE TABLE fences (id bigint PRIMARY KEY, land bigint REFERENCES land);
-- file: tools_of_the_crew
ALTER TABLE tools ADD COLUMN note text;
-- file: letters_marked
ALTER TABLE letters ADD COLUMN seen boolean;
UPDATE letters SET seen = true;
-- file: letters_marked_all
ALTER TABLE letters NO FORCE ROW LEVEL SECURITY;
UPDATE letters SET seen = true;
ALTER TABLE letters FORCE ROW LEVEL SECURITY;
-- file: letters_copied
CREATE TABLE old_letters AS SELECT * FROM letters;
GRANT SELECT ON old_letters TO tenant;
-- file: letters_open
CREATE POLICY all_of_them ON letters TO crew USING (true);
UPDATE letters SET body = 'y';
-- file: cheaper
DROP VIEW cheap;
CREATE VIEW cheap AS SELECT id, rent, note FROM flats WHERE rent < 400;
-- file: cheap_for_tenants
GRANT SELECT ON cheap TO tenant;
-- file: cheapest
DROP VIEW cheap;
CREATE VIEW cheap AS SELECT id, rent FROM flats WHERE rent < 300;
GRANT SELECT ON cheap TO tenant;
-- file: cheap_replaced
CREATE OR REPLACE VIEW cheap AS SELECT id, rent FROM flats WHERE rent < 200;
-- file: new_table_closed
CREATE TABLE keys (id bigint PRIMARY KEY);
-- file: new_table_open
GRANT SELECT ON keys TO tenant;
CREATE TABLE doors (id bigint PRIMARY KEY);
GRANT SELECT ON doors TO tenant;
-- file: by_default
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO tenant;
-- file: new_table_by_default
CREATE TABLE windows (id bigint PRIMARY KEY);
-- file: swapped
CREATE TABLE houses_new (id bigint PRIMARY KEY, street text);
INSERT INTO houses_new SELECT * FROM houses;
ALTER TABLE flats DROP CONSTRAINT flats_house_fkey;
ALTER TABLE houses RENAME TO houses_old;
ALTER TABLE houses_new RENAME TO houses;
-- file: key_again
ALTER TABLE flats ADD CONSTRAINT flats_house_fkey FOREIGN KEY (house) REFERENCES houses DEFERRABLE INITIALLY DEFERRED;
-- file: too_early
INSERT INTO flats VALUES (901, 1, 1, 'x');
ALTER TABLE flats ADD COLUMN size int;
-- file: in_time
INSERT INTO flats VALUES (902, 1, 1, 'x');
SET CONSTRAINTS ALL IMMEDIATE;
ALTER TABLE flats ADD COLUMN size int;
-- file: moved_and_altered
UPDATE flats SET house = house + 1 WHERE house < 9;
CREATE INDEX flats_house ON flats (house);
-- file: rent_and_altered
UPDATE flats SET rent = rent + 1;
ALTER TABLE flats ADD COLUMN floor int;
-- file: house_gone
DELETE FROM houses WHERE id = 50;
ALTER TABLE houses ADD COLUMN floors int;
-- file: note_required
ALTER TABLE flats ALTER COLUMN note SET NOT NULL;
-- file: note_filled
UPDATE flats SET note = '' WHERE note IS NULL;
SET CONSTRAINTS ALL IMMEDIATE;
ALTER TABLE flats ALTER COLUMN note SET NOT NULL;
-- file: rent_positive
ALTER TABLE flats ADD CONSTRAINT rent_positive CHECK (rent > 10);
-- file: rent_possible
ALTER TABLE flats ADD CONSTRAINT rent_possible CHECK (rent >= 0);
-- file: rent_later
ALTER TABLE flats ADD CONSTRAINT rent_later CHECK (rent > 10) NOT VALID;
-- file: rent_validated
ALTER TABLE flats VALIDATE CONSTRAINT rent_later;
-- file: code_unique
CREATE UNIQUE INDEX bills_code ON bills (code);
-- file: code_of_flat_unique
ALTER TABLE bills ADD CONSTRAINT code_of_flat UNIQUE (flat, id);
-- file: flat_of_bill
ALTER TABLE bills ADD CONSTRAINT bills_flat FOREIGN KEY (flat) REFERENCES flats;
-- file: flat_of_bill_later
ALTER TABLE bills ADD CONSTRAINT bills_flat FOREIGN KEY (flat) REFERENCES flats NOT VALID;
-- file: flat_of_bill_validated
ALTER TABLE bills VALIDATE CONSTRAINT bills_flat;
-- file: due_required
ALTER TABLE bills ALTER COLUMN due SET NOT NULL;
-- file: paid_required
ALTER TABLE bills ALTER COLUMN paid SET NOT NULL;
-- file: land_dropped
DROP TABLE land;
-- file: function_again
DROP FUNCTION rent_of(bigint);
CREATE FUNCTION rent_of(flat bigint) RETURNS int LANGUAGE sql AS 'SELECT rent FROM flats WHERE id = $1';
-- file: function_opened
DROP FUNCTION code_of;
CREATE FUNCTION code_of(bigint, text[]) RETURNS text LANGUAGE sql AS 'SELECT code FROM bills WHERE id = $1';
-- file: function_replaced
CREATE OR REPLACE FUNCTION code_of(bigint, text[]) RETURNS text LANGUAGE sql AS 'SELECT code FROM bills WHERE id = $1 + 1';
-- file: function_of_another
CREATE OR REPLACE FUNCTION acres() RETURNS bigint LANGUAGE sql AS 'SELECT sum(size) + 1 FROM land';
-- file: function_of_another_altered
ALTER FUNCTION acres() SECURITY DEFINER;
-- file: type_of_another
ALTER TYPE soil ADD VALUE 'loam';
-- file: type_new
CREATE TYPE roof AS ENUM ('flat', 'steep');
ALTER TYPE roof RENAME TO roofs;
ALTER TYPE roofs RENAME VALUE 'flat' TO 'even';
-- file: schema_of_another
CREATE TABLE yard.sheds (id bigint PRIMARY KEY);
-- file: schema_again
DROP SCHEMA cellar;
CREATE SCHEMA cellar;
-- file: schema_open
GRANT USAGE ON SCHEMA cellar TO tenant;
-- file: schema_new
CREATE SCHEMA attic;
-- file: schema_new_open
CREATE SCHEMA loft;
GRANT USAGE ON SCHEMA loft TO tenant;
-- file: function_new
CREATE FUNCTION loft.boxes() RETURNS int LANGUAGE sql AS 'SELECT 1';
-- file: functions_closed
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
-- file: function_new_closed
CREATE FUNCTION loft.lamps() RETURNS int LANGUAGE sql AS 'SELECT 1';
-- file: bills_refer_in_a_block
DO $$ BEGIN
 ALTER TABLE "bills" ADD CONSTRAINT "bills_flat_flats_id_fk" FOREIGN KEY ("flat") REFERENCES "public"."flats"("id") ON DELETE no action ON UPDATE no action;
EXCEPTION
 WHEN duplicate_object THEN null;
END $$;
-- file: flats_refer_in_a_block
DO $$ BEGIN ALTER TABLE bills ADD CONSTRAINT bills_twice FOREIGN KEY (id) REFERENCES houses (id) NOT VALID; EXCEPTION WHEN duplicate_object THEN null; END $$;
-- file: flats_refer_again
DO $$ BEGIN ALTER TABLE bills ADD CONSTRAINT bills_twice FOREIGN KEY (id) REFERENCES houses (id); EXCEPTION WHEN duplicate_object THEN null; END $$;
-- file: land_noted_in_a_block
DO $$ BEGIN IF NOT EXISTS (SELECT FROM information_schema.columns WHERE table_name = 'land' AND column_name = 'remark') THEN ALTER TABLE land ADD remark text; END IF; END $$;
