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
INSERT INTO dbbot_migrations.steps VALUES (1, '2027-01-05 16:57:59.155794+00', 0, '1_notes', '959640a369f722ef5510af4bacc50c624b2180c4bb3e223ca22d2b15cdab2c81', false, '', '1', 1, 1, false, '2027-01-05 16:57:59.664993+00', '2027-01-05 16:57:59.684466+00', 1022, '{"history": "1", "database": "0c19ac591c5eeea18a01fffb47f56664", "table public.notes": "1d3e9b43ce17b6a1ff66d94c7a2031c8", "table public.orders": "66c8b43ff4c473c078f1c6e1bf5826bb", "index public.notes_pkey": "74fe792a94428945960bb12c5caad1f8", "index public.orders_pkey": "cc3bf7d84bf8f915d3bcd17839aa887a"}', 'shop', '"public"."schema_migrations"');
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
