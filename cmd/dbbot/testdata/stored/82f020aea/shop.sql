SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA dbbot_migrations;
COMMENT ON SCHEMA dbbot_migrations IS 'What dbbot recorded of the migrations that it ran';
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE dbbot_migrations.steps (
    request bigint NOT NULL,
    asked timestamp with time zone NOT NULL,
    step integer NOT NULL,
    name text NOT NULL,
    sum text NOT NULL,
    down boolean NOT NULL,
    from_version text NOT NULL,
    to_version text NOT NULL,
    statements integer NOT NULL,
    done integer DEFAULT 0 NOT NULL,
    whole boolean NOT NULL,
    started timestamp with time zone NOT NULL,
    finished timestamp with time zone,
    mark bigint,
    objects jsonb,
    alias text,
    history text
);
CREATE TABLE public.notes (
    id integer NOT NULL,
    body text
);
CREATE TABLE public.orders (
    id integer NOT NULL,
    total numeric,
    weight double precision,
    twice integer GENERATED ALWAYS AS ((id * 2)) STORED
);
CREATE TABLE public.schema_migrations (
    version bigint NOT NULL,
    dirty boolean NOT NULL
);
INSERT INTO dbbot_migrations.steps VALUES (1, '2027-01-08 16:48:44.801903+00', 0, '1_notes', '959640a369f722ef5510af4bacc50c624b2180c4bb3e223ca22d2b15cdab2c81', false, '', '1', 1, 1, false, '2027-01-08 16:48:45.063255+00', '2027-01-08 16:48:45.065534+00', 807, NULL, 'shop', '"public"."schema_migrations"');
INSERT INTO dbbot_migrations.steps VALUES (0, '1970-01-01 00:00:00+00', 527708118, '"public"."schema_migrations"', '', false, '', '', 0, 0, false, '1970-01-01 00:00:00+00', '1970-01-01 00:00:00+00', 808, '{"at": "2027-01-08T16:48:45.241271935Z", "access": {"role postgres": {"sum": "611584de638094cb254da5f77da41251", "kind": "role", "name": "postgres", "is_implied": true, "properties": {"inherits": true, "superuser": true, "creates roles": true, "bypasses row security": true}}, "role pg_read_all_data": {"sum": "525bf122cae2c5c22fe233c4e815328a", "kind": "role", "name": "pg_read_all_data", "is_implied": true, "properties": {"inherits": true, "superuser": false, "creates roles": false, "bypasses row security": false}}, "owner of schema public": {"sum": "51ff46bfabd63f287341eb3da8c23627", "kind": "owner", "name": "of schema public", "is_implied": true, "properties": {"role": "pg_database_owner"}}, "owner of this database": {"sum": "23b9d5bcd78f05383f5032b9b59d8b85", "kind": "owner", "name": "of this database", "is_implied": true, "properties": {"role": "postgres"}}, "role pg_database_owner": {"sum": "525bf122cae2c5c22fe233c4e815328a", "kind": "role", "name": "pg_database_owner", "is_implied": true, "properties": {"inherits": true, "superuser": false, "creates roles": false, "bypasses row security": false}}, "role pg_write_all_data": {"sum": "525bf122cae2c5c22fe233c4e815328a", "kind": "role", "name": "pg_write_all_data", "is_implied": true, "properties": {"inherits": true, "superuser": false, "creates roles": false, "bypasses row security": false}}, "grants on schema public": {"sum": "ff5aa7f5069c7535335fbd75d0b58eb7", "kind": "grants", "name": "on schema public", "properties": {"PUBLIC": "USAGE"}}, "grants on this database": {"sum": "62a7d520fc0de4c4f716987719cf9b05", "kind": "grants", "name": "on this database", "properties": {"PUBLIC": "CONNECT + TEMPORARY"}}, "owner of table public.notes": {"sum": "23b9d5bcd78f05383f5032b9b59d8b85", "kind": "owner", "name": "of table public.notes", "parent": "public.notes", "is_implied": true, "properties": {"role": "postgres"}}, "owner of table public.orders": {"sum": "23b9d5bcd78f05383f5032b9b59d8b85", "kind": "owner", "name": "of table public.orders", "parent": "public.orders", "is_implied": true, "properties": {"role": "postgres"}}}, "format": 2, "schema": {"table public.notes": {"sum": "e18a2be3d6f56afeea5afd0bcd38de3e", "kind": "table", "name": "public.notes", "properties": {"unlogged": false, "row security": false, "forced row security": false}}, "table public.orders": {"sum": "e18a2be3d6f56afeea5afd0bcd38de3e", "kind": "table", "name": "public.orders", "properties": {"unlogged": false, "row security": false, "forced row security": false}}, "column public.notes.id": {"sum": "a9b780f26927be1a862077c0fe745b48", "kind": "column", "name": "public.notes.id", "parent": "public.notes", "properties": {"type": "integer", "default": false, "not null": true}}, "column public.orders.id": {"sum": "a9b780f26927be1a862077c0fe745b48", "kind": "column", "name": "public.orders.id", "parent": "public.orders", "properties": {"type": "integer", "default": false, "not null": true}}, "column public.notes.body": {"sum": "192434957a5029eb3d823a4d1150e3cd", "kind": "column", "name": "public.notes.body", "parent": "public.notes", "properties": {"type": "text", "default": false, "not null": false}}, "column public.orders.total": {"sum": "6b0319e7fe42bc85c199148cabdefc70", "kind": "column", "name": "public.orders.total", "parent": "public.orders", "properties": {"type": "numeric", "default": false, "not null": false}}, "column public.orders.twice": {"sum": "20259ec65e41733cb1b83e19aeba370f", "kind": "column", "name": "public.orders.twice", "parent": "public.orders", "properties": {"type": "integer", "default": true, "not null": false}}, "column public.orders.weight": {"sum": "a5a82d00f1b2e7e1f57e20a6a67cd863", "kind": "column", "name": "public.orders.weight", "parent": "public.orders", "properties": {"type": "double precision", "default": false, "not null": false}}, "constraint public.notes.notes_pkey": {"sum": "deb9a29ad610530821445bf020848f93", "kind": "constraint", "name": "public.notes.notes_pkey", "parent": "public.notes", "properties": {"validated": true}}, "constraint public.orders.orders_pkey": {"sum": "deb9a29ad610530821445bf020848f93", "kind": "constraint", "name": "public.orders.orders_pkey", "parent": "public.orders", "properties": {"validated": true}}}, "request": 1, "position": {"count": 1, "version": "1"}, "postgres": 15, "reported": null, "access_format": 1}', NULL, '"dbbot_migrations"."baselines"');
INSERT INTO public.orders VALUES (1, 0.14285714285714285714, 0.14285714285714285, DEFAULT);
INSERT INTO public.orders VALUES (2, 0.28571428571428571429, 0.2857142857142857, DEFAULT);
INSERT INTO public.orders VALUES (3, 0.42857142857142857143, 0.42857142857142855, DEFAULT);
INSERT INTO public.orders VALUES (4, 0.57142857142857142857, 0.5714285714285714, DEFAULT);
INSERT INTO public.orders VALUES (5, 0.71428571428571428571, 0.7142857142857143, DEFAULT);
INSERT INTO public.orders VALUES (6, 0.85714285714285714286, 0.8571428571428571, DEFAULT);
INSERT INTO public.orders VALUES (7, 1.00000000000000000000, 1, DEFAULT);
INSERT INTO public.orders VALUES (8, 1.1428571428571429, 1.1428571428571428, DEFAULT);
INSERT INTO public.orders VALUES (9, 1.2857142857142857, 1.2857142857142858, DEFAULT);
INSERT INTO public.orders VALUES (10, 1.4285714285714286, 1.4285714285714286, DEFAULT);
INSERT INTO public.orders VALUES (11, 1.5714285714285714, 1.5714285714285714, DEFAULT);
INSERT INTO public.orders VALUES (12, 1.7142857142857143, 1.7142857142857142, DEFAULT);
INSERT INTO public.orders VALUES (13, 1.8571428571428571, 1.8571428571428572, DEFAULT);
INSERT INTO public.orders VALUES (14, 2.0000000000000000, 2, DEFAULT);
INSERT INTO public.orders VALUES (15, 2.1428571428571429, 2.142857142857143, DEFAULT);
INSERT INTO public.orders VALUES (16, 2.2857142857142857, 2.2857142857142856, DEFAULT);
INSERT INTO public.orders VALUES (17, 2.4285714285714286, 2.4285714285714284, DEFAULT);
INSERT INTO public.orders VALUES (18, 2.5714285714285714, 2.5714285714285716, DEFAULT);
INSERT INTO public.orders VALUES (19, 2.7142857142857143, 2.7142857142857144, DEFAULT);
INSERT INTO public.orders VALUES (20, 2.8571428571428571, 2.857142857142857, DEFAULT);
INSERT INTO public.schema_migrations VALUES (1, false);
ALTER TABLE ONLY dbbot_migrations.steps
    ADD CONSTRAINT steps_pkey PRIMARY KEY (request, asked, step);
ALTER TABLE ONLY public.notes
    ADD CONSTRAINT notes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.schema_migrations
    ADD CONSTRAINT schema_migrations_pkey PRIMARY KEY (version);
