-- The schema comes first. Each file after it has the beginning of its expected result.
CREATE FUNCTION is_short(text) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT length($1) < 9';
CREATE FUNCTION public.abs(text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
CREATE DOMAIN label AS text CHECK (is_short(VALUE));
CREATE TYPE state AS ENUM ('new', 'paid');

CREATE TABLE users (
  id int PRIMARY KEY,
  email varchar(12) NOT NULL UNIQUE,
  age int CONSTRAINT adult CHECK (age >= 18),
  kind text,
  password text CHECK (length(password) > 8)
);
INSERT INTO users SELECT i, 'u' || i || '@x.org', 20 + i FROM generate_series(1, 50) i;
ALTER TABLE users ADD CONSTRAINT kind_there CHECK (kind IS NOT NULL) NOT VALID;

CREATE TABLE carts (id serial PRIMARY KEY, owner int REFERENCES users, state state NOT NULL DEFAULT 'new', tag label);
INSERT INTO carts (owner, tag) SELECT generate_series(1, 10), 'gift';

CREATE TABLE plans (code text, region text, price int, PRIMARY KEY (code, region));
INSERT INTO plans VALUES ('free', 'eu', 0), ('pro', 'eu', 5);
CREATE VIEW short_plans AS SELECT * FROM plans WHERE is_short(code);

CREATE TABLE "Lead" ("Phone" text, zip text NOT NULL, card text, born text, score numeric);
INSERT INTO "Lead" VALUES ('12', '1', '1', '2000-01-01', 1), ('n/a', '2', '99999999999', '31/12/2000', 32767.4);
CREATE UNIQUE INDEX ON "Lead" (lower(card));

CREATE EXTENSION citext;
CREATE DOMAIN topic AS text CHECK (is_short(VALUE));
CREATE TYPE level AS ENUM ('low');
CREATE FUNCTION name_level(level) RETURNS text LANGUAGE sql AS 'SELECT (1 / (random() * 0)::int)::text';
CREATE CAST (level AS text) WITH FUNCTION name_level;
CREATE TABLE posts (
  id int, tag topic, old_tag topic, state state, level level, nick citext, title text, slug text UNIQUE,
  body text NOT NULL, code varchar(3), rate real, words varchar(9)[]
);
INSERT INTO posts VALUES
  (1, 'gift', NULL, 'new', 'low', 'Ana', 'a', 'a', '', 'a', 1, '{a}'),
  (2, NULL, NULL, 'paid', 'low', 'Ben', 'A', 'A', '', 'b', 2, '{b}');

CREATE TABLE unused (note text);
ANALYZE;

-- want: severe 1 row of Lead conflicts: "Phone" is no bigint.
ALTER TABLE "Lead" ALTER "Phone" TYPE bigint USING "Phone"::bigint;

-- want: severe 2 rows of Lead conflict: zip is no uuid.
ALTER TABLE "Lead" ALTER zip TYPE uuid USING zip::uuid;

-- want: severe 1 row of Lead conflicts: zip is no bool
ALTER TABLE "Lead" ALTER zip TYPE bool USING zip::bool;

-- want: severe 1 row of Lead conflicts: score is too large
ALTER TABLE "Lead" ALTER score TYPE numeric(5, 1);

-- want: severe
ALTER TABLE "Lead" ALTER card TYPE int USING card::int;

-- want: severe
ALTER TABLE "Lead" ALTER born TYPE date USING born::date;

-- want: severe
ALTER TABLE "Lead" ALTER "Phone" TYPE jsonb USING "Phone"::jsonb;

-- want: severe At least 1 row of Lead conflicts: the new value of Phone cannot be computed.
ALTER TABLE "Lead" ALTER "Phone" TYPE int USING NULLIF("Phone", '')::int;

-- want: OK
ALTER TABLE "Lead" ALTER "Phone" TYPE int USING NULLIF("Phone", 'n/a')::int;

-- want: OK
ALTER TABLE "Lead" ALTER zip TYPE int USING zip::int, ALTER score TYPE smallint;

-- want: OK
UPDATE "Lead" SET "Phone" = NULL WHERE "Phone" = 'n/a';
ALTER TABLE "Lead" ALTER "Phone" TYPE int USING "Phone"::int;

-- want: OK
ALTER TABLE users ALTER age TYPE bigint;

-- want: OK
ALTER TABLE unused ALTER note TYPE bool USING is_short(note);

-- want: unchecked
ALTER TABLE "Lead" ALTER zip TYPE bool USING is_short(zip);

-- want: unchecked
ALTER TABLE "Lead" ALTER zip TYPE int USING NULLIF(zip, '1')::int;

-- want: unchecked
ALTER TABLE "Lead" ALTER born TYPE label;

-- want: unchecked
SET DateStyle = DMY;
ALTER TABLE "Lead" ALTER born TYPE date USING born::date;

-- want: unchecked
ALTER TABLE "Lead" ALTER born TYPE bool USING born <> '';
ALTER TABLE "Lead" ALTER born TYPE int USING born::int;

-- want: severe A column of the domain label has values
ALTER DOMAIN label ADD CHECK (VALUE NOT LIKE 'g%');

-- want: OK
ALTER DOMAIN label SET NOT NULL;

-- want: warning dbbot could not look
ALTER DOMAIN label ADD CHECK (public.abs(VALUE) = 1);

-- want: warning dbbot could not look
UPDATE carts SET tag = 'a';
ALTER DOMAIN label ADD CHECK (VALUE = 'a');

-- want: severe 1 row of plans conflicts: the INSERT has the same code, region.
INSERT INTO plans (code, region, price) VALUES ('pro', 'eu', 7), ('team', 'eu', 20);

-- want: severe 2 rows of plans conflict: the INSERT has the same code, region.
INSERT INTO plans VALUES ('pro', 'eu', 7), ('free', 'eu', 20);

-- want: severe 1 row of plans conflicts
INSERT INTO plans VALUES ('team', 'eu', 7);
INSERT INTO plans VALUES ('pro', 'eu', 7);

-- want: severe 1 row of plans conflicts
INSERT INTO plans SELECT 'pro', region, 1 FROM plans WHERE price = 0;

-- want: severe 1 row of users conflicts: the INSERT has the same email.
INSERT INTO users (id, email, kind) VALUES (99, 'u4@x.org', 'a');

-- want: severe 1 row of carts conflicts: they would refer to rows of users that do not exist.
INSERT INTO carts (owner) VALUES (1), (NULL), (99);

-- want: warning 1 row of plans conflicts: the INSERT has the same code, region.
DO $$ BEGIN INSERT INTO plans VALUES ('pro', 'eu', 7); EXCEPTION WHEN unique_violation THEN NULL; END $$;

-- want: OK
INSERT INTO plans VALUES ('pro', 'us', 7);

-- want: OK
INSERT INTO plans VALUES ('pro', 'eu', 7) ON CONFLICT DO NOTHING;

-- want: OK
DELETE FROM plans;
INSERT INTO plans VALUES ('pro', 'eu', 7);

-- want: unchecked
DO $$ BEGIN IF NOT EXISTS (SELECT FROM plans) THEN INSERT INTO plans VALUES ('pro', 'eu', 7); END IF; END $$;

-- want: unchecked
DO $$ DECLARE code text := 'team'; BEGIN INSERT INTO plans VALUES (code, 'eu', 7); END $$;

-- want: unchecked
INSERT INTO plans SELECT * FROM short_plans;

-- want: severe 8 rows of carts conflict: they refer to deleted rows of users.
DELETE FROM users u WHERE u.age > 22;

-- want: OK
DELETE FROM users WHERE email = 'u40@x.org';

-- want: OK
DELETE FROM carts;
DELETE FROM users;

-- want: unchecked
WITH gone AS (DELETE FROM carts) DELETE FROM users;

-- want: unchecked
DELETE FROM users USING plans WHERE price = id;

-- want: severe 2 rows of users conflict: adult refuses their new values.
UPDATE users SET age = age - 5, kind = 'a' WHERE age < 30;

-- want: severe 1 row of users conflicts: kind_there refuses their new values.
UPDATE users SET age = 40 WHERE age = 21;

-- want: severe 1 row of users conflicts: email must not be NULL.
UPDATE users SET email = NULLIF(email, 'u7@x.org'), kind = 'b';

-- want: severe 1 row of users conflicts: users_password_check refuses their new values.
UPDATE users SET password = 'hunter2', kind = 'b' WHERE age = 21;

-- want: severe 41 rows of users conflict: email is longer than 12 characters.
UPDATE users SET email = concat(email, '.old'), kind = 'b';

-- want: severe 2 rows of plans conflict: code, region exists more than once.
UPDATE plans p SET code = 'pro' WHERE p.price = 0;

-- want: severe 1 row of carts conflicts: they would refer to rows of users that do not exist.
UPDATE carts SET owner = owner + 41;

-- want: severe At least 1 row of Lead conflicts: the new value of number cannot be computed.
ALTER TABLE "Lead" ADD number int;
UPDATE "Lead" l SET number = l."Phone"::int;

-- want: OK
DELETE FROM "Lead" WHERE lower(upper(zip)) = '2';
UPDATE "Lead" SET score = 0 WHERE "Phone"::int > 0;

-- want: OK
UPDATE users SET kind = 'a';
UPDATE users SET age = age + 1;

-- want: OK
UPDATE carts SET state = 'paid' WHERE state = 'new';

-- want: unchecked
UPDATE "Lead" SET card = '1';

-- want: unchecked
UPDATE users SET id = id + 100, kind = 'a';

-- want: unchecked
UPDATE plans SET price = public.abs(code);

-- want: unchecked
UPDATE carts SET owner = price FROM plans;

-- want: unchecked
WITH changed AS (UPDATE plans SET code = 'pro') SELECT 1;

-- want: OK
ALTER TABLE posts ALTER tag TYPE text;

-- want: OK
ALTER TABLE posts ALTER tag TYPE varchar USING tag::text;

-- want: OK
ALTER TABLE posts ALTER tag TYPE varchar(4);

-- want: severe 1 row of posts conflicts: tag is longer than 3
ALTER TABLE posts ALTER tag TYPE varchar(3);

-- want: severe At least 1 row of posts
ALTER TABLE posts ALTER tag TYPE int USING tag::int;

-- want: OK
ALTER TABLE posts ALTER state TYPE int USING length(state::text);

-- want: OK
ALTER TABLE posts ALTER title TYPE citext;

-- want: unchecked
ALTER TABLE posts ALTER slug TYPE citext;

-- want: unchecked
ALTER TABLE posts ALTER slug TYPE public.citext;

-- want: unchecked
ALTER TABLE posts ALTER level TYPE text;

-- want: OK
DO $$ BEGIN EXECUTE concat('SELECT 1'); END $$;
ALTER TABLE posts ALTER id TYPE real, ALTER rate TYPE float8, ALTER words TYPE text[];

-- want: OK
UPDATE posts SET title = tag::text;

-- want: OK
UPDATE posts SET title = tag WHERE state::text = 'new';

-- want: OK
UPDATE posts SET old_tag = tag;

-- want: OK
UPDATE posts SET title = upper(nick::text) || state::text;

-- want: OK
ALTER TABLE posts ADD summary text;
UPDATE posts SET summary = tag::text;

-- want: severe 1 row of posts conflicts: body must not be NULL
UPDATE posts SET body = tag::text;

-- want: severe 1 row of posts conflicts: code is longer than 3
UPDATE posts SET code = tag::text;

-- want: severe At least 1 row of posts
UPDATE posts SET title = tag WHERE tag::int > 0;

-- want: unchecked
UPDATE posts SET tag = title;

-- want: unchecked
UPDATE posts SET title = level::text;

-- want: unchecked
UPDATE posts SET title = tag WHERE is_short(title);

-- want: unchecked
CREATE FUNCTION name_state(state) RETURNS text LANGUAGE sql AS 'SELECT NULL';
CREATE CAST (state AS text) WITH FUNCTION name_state;
UPDATE posts SET title = state::text;

-- want: OK
DELETE FROM posts WHERE tag::text = 'gift' AND id::bigint > 0;

-- want: unchecked
DELETE FROM posts WHERE tag::text::int > 0;

-- want: unchecked
DELETE FROM posts WHERE EXISTS (SELECT FROM (VALUES (title)) v (id) WHERE id::bigint > 0);
