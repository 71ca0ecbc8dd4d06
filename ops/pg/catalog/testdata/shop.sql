-- One object of each kind that the queries treat differently.
CREATE SCHEMA shop;
SET search_path = shop;

CREATE TYPE state AS ENUM ('open', 'paid');
CREATE DOMAIN code AS varchar(8) CHECK (VALUE <> '');
CREATE DOMAIN coupon AS code;

CREATE TABLE people (id serial PRIMARY KEY, email varchar(80) COLLATE "C" DEFAULT '', age int);
CREATE INDEX people_lower_email ON people (lower(email), age) WHERE age > 0;
GRANT SELECT (email) ON people TO PUBLIC;

CREATE TABLE "Orders" (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  person int CONSTRAINT buyer REFERENCES people ON DELETE RESTRICT,
  state state NOT NULL,
  coupon coupon
);
CREATE UNIQUE INDEX one_coupon ON "Orders" (person, lower(coupon)) WHERE state = 'paid';
ALTER TABLE "Orders" ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON "Orders" FOR SELECT USING (EXISTS (SELECT FROM "Orders"));

CREATE FUNCTION open_order() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.state := 'open'; RETURN NEW; END $$;
CREATE TRIGGER open_order BEFORE INSERT ON "Orders" FOR EACH ROW EXECUTE FUNCTION open_order();
CREATE FUNCTION count_people(min_age int DEFAULT 0) RETURNS bigint
  RETURN (SELECT count(*) FROM people WHERE age >= min_age);

CREATE VIEW buyers AS SELECT email FROM people JOIN "Orders" ON person = people.id;

CREATE TABLE events (day date) PARTITION BY RANGE (day);
CREATE TABLE other_events PARTITION OF events DEFAULT;
