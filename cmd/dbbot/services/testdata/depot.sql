-- An application with its own role, of which the owner is no member. corpus_test.go describes the format.
CREATE TABLE parts (id serial PRIMARY KEY, code text NOT NULL UNIQUE CHECK (code ~ '^P'), stock int NOT NULL DEFAULT 0 CHECK (stock >= 0), specs jsonb);
CREATE TABLE picks (id serial PRIMARY KEY, part int NOT NULL REFERENCES parts ON DELETE CASCADE, amount int NOT NULL,
  state text NOT NULL DEFAULT 'open' CHECK (state IN ('open', 'done')), changed_at timestamptz);
CREATE TABLE journal (pick int, actor text);
CREATE TABLE shelves (tenant int NOT NULL, label text);
CREATE FUNCTION is_my_tenant(int) RETURNS bool LANGUAGE sql STABLE AS $$ SELECT $1 = current_setting('app.tenant')::int $$;
ALTER TABLE shelves ENABLE ROW LEVEL SECURITY;
CREATE POLICY tenants ON shelves USING (is_my_tenant(tenant));
GRANT SELECT, INSERT, UPDATE, DELETE ON parts, picks, shelves TO web;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO web;

INSERT INTO parts (code, stock, specs) SELECT 'P' || n, 9, jsonb_build_object('grams', CASE n WHEN 77 THEN 'light' ELSE '5' END) FROM generate_series(1, 1200) n;
INSERT INTO picks (part, amount) VALUES (1, 2);
INSERT INTO shelves VALUES (7, 'A'), (8, 'B');
-- as web: INSERT INTO picks (part, amount) VALUES (1, 1)
-- as web: UPDATE picks SET state = 'done' WHERE id = 1
-- as web: UPDATE parts SET stock = 5 WHERE id = 1
-- as web: DELETE FROM parts WHERE id = 1
-- as web: SELECT code FROM parts WHERE specs ->> 'grams' = '5'
-- as web: SELECT label FROM shelves

-- file: a trigger lacks its column in one table
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed_at = now(); RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE UPDATE ON picks FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TRIGGER stamp BEFORE UPDATE ON parts FOR EACH ROW EXECUTE FUNCTION stamp();
-- says: Updates of parts will fail: in stamp, record "new" has no field "changed_at"

-- file: a trigger asks for its table
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN IF TG_TABLE_NAME = 'picks' THEN NEW.changed_at = now(); END IF; RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE UPDATE ON picks FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TRIGGER stamp BEFORE UPDATE ON parts FOR EACH ROW EXECUTE FUNCTION stamp();

-- file: a trigger fires itself
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE picks SET changed_at = now() WHERE id = NEW.id; RETURN NEW; END $$;
CREATE TRIGGER stamp AFTER UPDATE ON picks FOR EACH ROW EXECUTE FUNCTION stamp();
-- says: Updates of picks will fail: stamp is called in an endless recursion

-- file: a trigger for changed states lacks a grant
CREATE FUNCTION log_pick() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO journal VALUES (NEW.id); RETURN NEW; END $$;
CREATE TRIGGER log AFTER UPDATE ON picks FOR EACH ROW WHEN (OLD.state <> NEW.state) EXECUTE FUNCTION log_pick();
-- says: Updates of picks may fail: in log_pick, permission denied for table journal

-- file: a trigger requires a new setting
CREATE FUNCTION log_pick() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = public AS $$
  BEGIN INSERT INTO journal VALUES (NEW.id, current_setting('app.actor')); RETURN NEW; END $$;
CREATE TRIGGER log AFTER INSERT ON picks FOR EACH ROW EXECUTE FUNCTION log_pick();
-- says: unrecognized configuration parameter "app.actor"

-- file: a trigger reads a known and an optional setting
CREATE FUNCTION log_pick() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = public AS $$
  BEGIN INSERT INTO journal VALUES (NEW.id, concat(current_setting('app.tenant'), current_setting('app.actor', true))); RETURN NEW; END $$;
CREATE TRIGGER log AFTER INSERT ON picks FOR EACH ROW EXECUTE FUNCTION log_pick();

-- file: a trigger returns the new row of a delete
CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NOTIFY parts; RETURN NEW; END $$;
CREATE TRIGGER announce BEFORE UPDATE OR DELETE ON parts FOR EACH ROW EXECUTE FUNCTION announce();
-- says: Deletes from parts may do nothing

-- file: a trigger takes from the stock
CREATE FUNCTION take() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE parts SET stock = stock - NEW.amount WHERE id = NEW.part; RETURN NEW; END $$;
CREATE TRIGGER take BEFORE INSERT ON picks FOR EACH ROW EXECUTE FUNCTION take();

-- file: a default violates a check
ALTER TABLE picks ALTER state SET DEFAULT 'new';
-- says: Inserts into picks may fail: new row for relation "picks" violates check

-- file: a foreign key loses its cascade
ALTER TABLE picks DROP CONSTRAINT picks_part_fkey, ADD FOREIGN KEY (part) REFERENCES parts;
-- says: Deletes from parts may fail

-- file: a new table refers to an old one
CREATE TABLE offers (part int NOT NULL REFERENCES parts, price numeric(4, 2) NOT NULL, valid daterange NOT NULL);
GRANT SELECT, INSERT, UPDATE, DELETE ON offers TO web;
-- as web: INSERT INTO offers VALUES (1, 2, 'empty'); DELETE FROM parts WHERE id = 1
-- says: Deletes from parts may fail

-- file: a new table follows the deletes of an old one
CREATE TABLE offers (
    part int NOT NULL REFERENCES parts ON DELETE CASCADE,
    price numeric(4, 2) NOT NULL,
    valid daterange NOT NULL
);
GRANT SELECT, INSERT, UPDATE, DELETE ON offers TO web;
-- as web: INSERT INTO offers VALUES (1, 2, 'empty'); DELETE FROM parts WHERE id = 1

-- file: a helper accepts every tenant
CREATE OR REPLACE FUNCTION is_my_tenant(int) RETURNS bool LANGUAGE sql STABLE AS $$ SELECT current_setting('app.tenant') <> '' $$;
-- says: Users of web can now read other users' rows in shelves

-- file: a backfill meets one odd row
ALTER TABLE parts ADD grams int;
UPDATE parts SET grams = (specs ->> 'grams')::int WHERE specs ? 'grams';
-- says: 22P02

-- file: a backfill leaves out the odd row
ALTER TABLE parts ADD grams int;
UPDATE parts SET grams = (specs ->> 'grams')::int WHERE specs ->> 'grams' ~ '^\d+$';

-- file: an unchecked constraint refuses an old row
ALTER TABLE parts ADD CHECK (length(code) = 3) NOT VALID;
-- says: Updates of some existing rows in parts will fail: new row for relation "parts" violates check

-- file: an unchecked constraint accepts all rows
ALTER TABLE parts ADD CHECK (length(code) <= 5) NOT VALID;

-- file: a trigger casts the odd row
ALTER TABLE parts ADD grams int;
CREATE FUNCTION weigh() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.grams = NEW.specs ->> 'grams'; RETURN NEW; END $$;
CREATE TRIGGER weigh BEFORE UPDATE ON parts FOR EACH ROW EXECUTE FUNCTION weigh();
-- as web: UPDATE parts SET stock = 5 WHERE id = 77
-- says: will fail: in weigh, invalid input syntax for type integer ***

-- file: a trigger copies into a short column
ALTER TABLE parts ADD label varchar(2);
CREATE FUNCTION label() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.label = NEW.code; RETURN NEW; END $$;
CREATE TRIGGER label BEFORE UPDATE OF stock ON parts FOR EACH ROW EXECUTE FUNCTION label();
-- as web: UPDATE parts SET stock = 5 WHERE id = 77
-- says: value too long

-- file: every document gets a key
UPDATE parts SET specs = specs || '{"unit": "g"}';

-- file: every document gets a key through a function
UPDATE parts SET specs = jsonb_set(specs, '{unit}', '"g"') WHERE specs -> 'unit' IS NULL;

-- file: every document loses a value
UPDATE parts SET specs = specs || '{"grams": "0"}';

-- file: every document loses a value through a function
UPDATE parts SET specs = jsonb_set(specs, '{grams}', '"0"');

-- file: every document is erased by a missing value
UPDATE parts SET specs = jsonb_set(specs, '{unit}', specs -> 'units');

-- file: a missing value empties documents
UPDATE parts SET specs = jsonb_set(specs, '{weight}', specs -> 'weight') WHERE id <= 30;
-- says: Sets specs to NULL in 30 rows of parts.

-- file: a new key replaces documents
UPDATE parts SET specs = '{"fragile": true}' WHERE id <= 30;
-- says: Removes keys from specs in 30 rows of parts.

-- file: a new key joins documents
UPDATE parts SET specs = specs || '{"fragile": true}' WHERE id <= 300;

-- file: copied ids pass their sequence
INSERT INTO picks (id, part, amount) SELECT id, id, 1 FROM parts WHERE id > 1;
-- says: The sequence of picks.id is then behind
