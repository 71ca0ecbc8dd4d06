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
CREATE SCHEMA dbbot;
CREATE TYPE dbbot.river_job_state AS ENUM (
    'available',
    'cancelled',
    'completed',
    'discarded',
    'pending',
    'retryable',
    'running',
    'scheduled'
);
CREATE FUNCTION dbbot.audit_head_grows() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$
BEGIN
    IF NEW.seq IS DISTINCT FROM OLD.seq + 1 THEN
        RAISE EXCEPTION 'the head of the audit moves one entry at a time' USING ERRCODE = 'insufficient_privilege';
    END IF;
    RETURN NEW;
END $$;
CREATE FUNCTION dbbot.audit_stays() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog'
    AS $$
BEGIN
    RAISE EXCEPTION 'the audit is only ever added to: % of % is refused', TG_OP, TG_TABLE_NAME USING ERRCODE = 'insufficient_privilege';
END $$;
CREATE FUNCTION dbbot.river_job_state_in_bitmask(bitmask bit, state dbbot.river_job_state) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE state
        WHEN 'available' THEN get_bit(bitmask, 7)
        WHEN 'cancelled' THEN get_bit(bitmask, 6)
        WHEN 'completed' THEN get_bit(bitmask, 5)
        WHEN 'discarded' THEN get_bit(bitmask, 4)
        WHEN 'pending'   THEN get_bit(bitmask, 3)
        WHEN 'retryable' THEN get_bit(bitmask, 2)
        WHEN 'running'   THEN get_bit(bitmask, 1)
        WHEN 'scheduled' THEN get_bit(bitmask, 0)
        ELSE 0
    END = 1;
$$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE dbbot.alarms (
    key text NOT NULL,
    database text NOT NULL,
    began timestamp with time zone NOT NULL,
    said text NOT NULL,
    CONSTRAINT alarms_database_check CHECK ((octet_length(database) <= 1000)),
    CONSTRAINT alarms_key_check CHECK ((octet_length(key) <= 1000)),
    CONSTRAINT alarms_said_check CHECK ((octet_length(said) <= 4096))
);
CREATE TABLE dbbot.audit (
    seq bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    team text NOT NULL,
    member text NOT NULL,
    name text NOT NULL,
    event text NOT NULL,
    from_state text NOT NULL,
    to_state text NOT NULL,
    request bigint NOT NULL,
    command text NOT NULL,
    risk text NOT NULL,
    database text NOT NULL,
    environment text NOT NULL,
    system text NOT NULL,
    catalog text NOT NULL,
    digest text NOT NULL,
    channel text NOT NULL,
    message text NOT NULL,
    origin text NOT NULL,
    policy text NOT NULL,
    version text NOT NULL,
    worker bigint NOT NULL,
    outcome text NOT NULL,
    detail text NOT NULL,
    prev bytea NOT NULL,
    hash bytea NOT NULL,
    CONSTRAINT audit_hash_check CHECK ((octet_length(hash) = 32)),
    CONSTRAINT audit_prev_check CHECK ((octet_length(prev) = 32))
);
CREATE TABLE dbbot.audit_head (
    only_row boolean DEFAULT true NOT NULL,
    seq bigint NOT NULL,
    hash bytea NOT NULL,
    CONSTRAINT audit_head_only_row_check CHECK (only_row)
);
CREATE TABLE dbbot.board (
    only_row boolean DEFAULT true NOT NULL,
    turn bigint NOT NULL,
    alarms text NOT NULL,
    CONSTRAINT board_alarms_check CHECK ((octet_length(alarms) <= 4194304)),
    CONSTRAINT board_only_row_check CHECK (only_row)
);
CREATE TABLE dbbot.compatible (
    only_row boolean DEFAULT true NOT NULL,
    since bigint NOT NULL,
    CONSTRAINT compatible_only_row_check CHECK (only_row)
);
CREATE TABLE dbbot.homes (
    team text NOT NULL,
    member text NOT NULL,
    digest text DEFAULT ''::text NOT NULL,
    opened timestamp with time zone NOT NULL,
    CONSTRAINT homes_digest_check CHECK ((octet_length(digest) <= 200)),
    CONSTRAINT homes_member_check CHECK ((octet_length(member) <= 200)),
    CONSTRAINT homes_team_check CHECK ((octet_length(team) <= 200))
);
CREATE TABLE dbbot.inbox (
    key text NOT NULL,
    kind text NOT NULL,
    team text NOT NULL,
    member text NOT NULL,
    words text NOT NULL,
    channel text NOT NULL,
    thread text NOT NULL,
    received timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    worker bigint NOT NULL,
    settled timestamp with time zone,
    outcome text DEFAULT ''::text NOT NULL,
    CONSTRAINT inbox_channel_check CHECK ((octet_length(channel) <= 200)),
    CONSTRAINT inbox_key_check CHECK ((octet_length(key) <= 1000)),
    CONSTRAINT inbox_kind_check CHECK ((kind = ANY (ARRAY['command'::text, 'press'::text]))),
    CONSTRAINT inbox_member_check CHECK ((octet_length(member) <= 200)),
    CONSTRAINT inbox_outcome_check CHECK ((octet_length(outcome) <= 4096)),
    CONSTRAINT inbox_team_check CHECK ((octet_length(team) <= 200)),
    CONSTRAINT inbox_thread_check CHECK ((octet_length(thread) <= 200)),
    CONSTRAINT inbox_words_check CHECK ((octet_length(words) <= 65536))
);
CREATE TABLE dbbot.looks (
    database text NOT NULL,
    at timestamp with time zone NOT NULL,
    running bigint,
    transactions bigint,
    rollbacks bigint,
    hit bigint,
    read bigint,
    spent bigint,
    deadlocks bigint,
    temp_bytes bigint,
    CONSTRAINT looks_database_check CHECK ((octet_length(database) <= 1000))
);
CREATE TABLE dbbot.messages (
    id bigint NOT NULL,
    key text NOT NULL,
    request bigint NOT NULL,
    kind text NOT NULL,
    recipient text NOT NULL,
    thread text NOT NULL,
    body bytea,
    wanted bigint DEFAULT 1 NOT NULL,
    sent bigint DEFAULT 0 NOT NULL,
    channel text DEFAULT ''::text NOT NULL,
    stamp text DEFAULT ''::text NOT NULL,
    link text DEFAULT ''::text NOT NULL,
    posts integer DEFAULT 0 NOT NULL,
    turn bigint DEFAULT 0 NOT NULL,
    leased timestamp with time zone,
    attempts integer DEFAULT 0 NOT NULL,
    trouble text DEFAULT ''::text NOT NULL,
    lost boolean DEFAULT false NOT NULL,
    created timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    due timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    sent_at timestamp with time zone,
    CONSTRAINT messages_body_check CHECK ((octet_length(body) <= 4194304)),
    CONSTRAINT messages_channel_check CHECK ((octet_length(channel) <= 200)),
    CONSTRAINT messages_key_check CHECK ((octet_length(key) <= 1000)),
    CONSTRAINT messages_kind_check CHECK ((kind = ANY (ARRAY['card'::text, 'reply'::text, 'direct'::text, 'notice'::text]))),
    CONSTRAINT messages_link_check CHECK ((octet_length(link) <= 4096)),
    CONSTRAINT messages_recipient_check CHECK ((octet_length(recipient) <= 200)),
    CONSTRAINT messages_stamp_check CHECK ((octet_length(stamp) <= 200)),
    CONSTRAINT messages_thread_check CHECK ((octet_length(thread) <= 200)),
    CONSTRAINT messages_trouble_check CHECK ((octet_length(trouble) <= 4096))
);
ALTER TABLE dbbot.messages ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME dbbot.messages_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE dbbot.requests (
    id bigint NOT NULL,
    version bigint NOT NULL,
    state text NOT NULL,
    moved timestamp with time zone NOT NULL,
    key text NOT NULL,
    command text NOT NULL,
    words text NOT NULL,
    risk text NOT NULL,
    database text NOT NULL,
    environment text NOT NULL,
    system text NOT NULL,
    catalog text NOT NULL,
    requester_team text NOT NULL,
    requester_user text NOT NULL,
    reason text NOT NULL,
    channel text NOT NULL,
    thread text NOT NULL,
    plan bytea NOT NULL,
    shown bytea NOT NULL,
    digest text NOT NULL,
    terms_by text[] NOT NULL,
    terms_count integer NOT NULL,
    terms_within interval NOT NULL,
    terms_alone boolean NOT NULL,
    terms_glass boolean NOT NULL,
    asked timestamp with time zone NOT NULL,
    expires timestamp with time zone NOT NULL,
    reminded timestamp with time zone,
    by_team text NOT NULL,
    by_user text NOT NULL,
    why text NOT NULL,
    glass boolean NOT NULL,
    worker bigint NOT NULL,
    fence bigint NOT NULL,
    waits_for bigint NOT NULL,
    decided timestamp with time zone,
    started timestamp with time zone,
    ended timestamp with time zone,
    phase text NOT NULL,
    done bigint NOT NULL,
    total bigint NOT NULL,
    progressed timestamp with time zone,
    cancel_team text,
    cancel_user text,
    cancel_why text,
    cancel_at timestamp with time zone,
    outcome bytea,
    CONSTRAINT requests_by_team_check CHECK ((octet_length(by_team) <= 200)),
    CONSTRAINT requests_by_user_check CHECK ((octet_length(by_user) <= 200)),
    CONSTRAINT requests_cancel_team_check CHECK ((octet_length(cancel_team) <= 200)),
    CONSTRAINT requests_cancel_user_check CHECK ((octet_length(cancel_user) <= 200)),
    CONSTRAINT requests_cancel_why_check CHECK ((octet_length(cancel_why) <= 65536)),
    CONSTRAINT requests_catalog_check CHECK ((octet_length(catalog) <= 200)),
    CONSTRAINT requests_channel_check CHECK ((octet_length(channel) <= 200)),
    CONSTRAINT requests_command_check CHECK ((octet_length(command) <= 200)),
    CONSTRAINT requests_database_check CHECK ((octet_length(database) <= 1000)),
    CONSTRAINT requests_digest_check CHECK ((octet_length(digest) <= 200)),
    CONSTRAINT requests_environment_check CHECK ((octet_length(environment) <= 1000)),
    CONSTRAINT requests_key_check CHECK ((octet_length(key) <= 1000)),
    CONSTRAINT requests_outcome_check CHECK ((octet_length(outcome) <= 4194304)),
    CONSTRAINT requests_phase_check CHECK ((octet_length(phase) <= 4096)),
    CONSTRAINT requests_plan_check CHECK ((octet_length(plan) <= 4194304)),
    CONSTRAINT requests_reason_check CHECK ((octet_length(reason) <= 16384)),
    CONSTRAINT requests_requester_team_check CHECK ((octet_length(requester_team) <= 200)),
    CONSTRAINT requests_requester_user_check CHECK ((octet_length(requester_user) <= 200)),
    CONSTRAINT requests_risk_check CHECK ((risk = ANY (ARRAY['operate'::text, 'change'::text, 'destroy'::text]))),
    CONSTRAINT requests_shown_check CHECK ((octet_length(shown) <= 4194304)),
    CONSTRAINT requests_state_check CHECK ((state = ANY (ARRAY['pending'::text, 'approved'::text, 'running'::text, 'succeeded'::text, 'failed'::text, 'cancelled'::text, 'interrupted'::text, 'rejected'::text, 'expired'::text, 'withdrawn'::text, 'invalidated'::text]))),
    CONSTRAINT requests_system_check CHECK ((octet_length(system) <= 200)),
    CONSTRAINT requests_terms_count_check CHECK ((terms_count >= 0)),
    CONSTRAINT requests_thread_check CHECK ((octet_length(thread) <= 200)),
    CONSTRAINT requests_why_check CHECK ((octet_length(why) <= 65536)),
    CONSTRAINT requests_words_check CHECK ((octet_length(words) <= 16384))
);
ALTER TABLE dbbot.requests ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME dbbot.requests_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE dbbot.river_job (
    id bigint NOT NULL,
    state dbbot.river_job_state DEFAULT 'available'::dbbot.river_job_state NOT NULL,
    attempt smallint DEFAULT 0 NOT NULL,
    max_attempts smallint DEFAULT 25 NOT NULL,
    attempted_at timestamp with time zone,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    finalized_at timestamp with time zone,
    scheduled_at timestamp with time zone DEFAULT now() NOT NULL,
    priority smallint DEFAULT 1 NOT NULL,
    args jsonb NOT NULL,
    attempted_by text[],
    errors jsonb[],
    kind text NOT NULL,
    metadata jsonb DEFAULT '{}'::jsonb NOT NULL,
    queue text DEFAULT 'default'::text NOT NULL,
    tags character varying(255)[] DEFAULT '{}'::character varying[] NOT NULL,
    unique_key bytea,
    unique_states bit(8),
    CONSTRAINT finalized_or_finalized_at_null CHECK ((((finalized_at IS NULL) AND (state <> ALL (ARRAY['cancelled'::dbbot.river_job_state, 'completed'::dbbot.river_job_state, 'discarded'::dbbot.river_job_state]))) OR ((finalized_at IS NOT NULL) AND (state = ANY (ARRAY['cancelled'::dbbot.river_job_state, 'completed'::dbbot.river_job_state, 'discarded'::dbbot.river_job_state]))))),
    CONSTRAINT kind_length CHECK (((char_length(kind) > 0) AND (char_length(kind) < 128))),
    CONSTRAINT max_attempts_is_positive CHECK ((max_attempts > 0)),
    CONSTRAINT priority_in_range CHECK (((priority >= 1) AND (priority <= 4))),
    CONSTRAINT queue_length CHECK (((char_length(queue) > 0) AND (char_length(queue) < 128)))
);
CREATE SEQUENCE dbbot.river_job_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE dbbot.river_job_id_seq OWNED BY dbbot.river_job.id;
CREATE UNLOGGED TABLE dbbot.river_leader (
    elected_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    leader_id text NOT NULL,
    name text DEFAULT 'default'::text NOT NULL,
    CONSTRAINT leader_id_length CHECK (((char_length(leader_id) > 0) AND (char_length(leader_id) < 128))),
    CONSTRAINT name_length CHECK ((name = 'default'::text))
);
CREATE TABLE dbbot.river_migration (
    line text NOT NULL,
    version bigint NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    CONSTRAINT line_length CHECK (((char_length(line) > 0) AND (char_length(line) < 128))),
    CONSTRAINT version_gte_1 CHECK ((version >= 1))
);
CREATE TABLE dbbot.river_notification (
    id bigint NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    payload text NOT NULL,
    topic text NOT NULL,
    CONSTRAINT topic_length CHECK (((length(topic) > 0) AND (length(topic) < 128)))
);
CREATE SEQUENCE dbbot.river_notification_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE dbbot.river_notification_id_seq OWNED BY dbbot.river_notification.id;
CREATE TABLE dbbot.river_queue (
    name text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    metadata jsonb DEFAULT '{}'::jsonb NOT NULL,
    paused_at timestamp with time zone,
    updated_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
);
CREATE TABLE dbbot.samples (
    database text NOT NULL,
    step integer NOT NULL,
    at timestamp with time zone NOT NULL,
    looks integer NOT NULL,
    up integer NOT NULL,
    connections integer,
    usable integer,
    active integer,
    idle_in_transaction integer,
    blocked integer,
    size bigint,
    lag bigint,
    lag_bytes bigint,
    seconds bigint,
    transactions bigint,
    rollbacks bigint,
    hit bigint,
    read bigint,
    spent bigint,
    deadlocks bigint,
    temp_bytes bigint,
    CONSTRAINT samples_database_check CHECK ((octet_length(database) <= 1000)),
    CONSTRAINT samples_step_check CHECK ((step = ANY (ARRAY[1, 10, 60])))
);
CREATE TABLE dbbot.schedules (
    key text NOT NULL,
    expression text NOT NULL,
    since timestamp with time zone NOT NULL,
    last timestamp with time zone,
    CONSTRAINT schedules_expression_check CHECK ((octet_length(expression) <= 1000)),
    CONSTRAINT schedules_key_check CHECK ((octet_length(key) <= 1000))
);
CREATE TABLE dbbot.schema_migrations (
    version bigint NOT NULL,
    dirty boolean NOT NULL
);
CREATE TABLE dbbot.tokens (
    token text NOT NULL,
    request bigint NOT NULL,
    message bigint,
    team text DEFAULT ''::text NOT NULL,
    member text DEFAULT ''::text NOT NULL,
    CONSTRAINT tokens_check CHECK (((message IS NULL) = (member <> ''::text))),
    CONSTRAINT tokens_member_check CHECK ((octet_length(member) <= 200)),
    CONSTRAINT tokens_team_check CHECK ((octet_length(team) <= 200)),
    CONSTRAINT tokens_token_check CHECK (((octet_length(token) >= 26) AND (octet_length(token) <= 200)))
);
CREATE TABLE dbbot.votes (
    request bigint NOT NULL,
    team text NOT NULL,
    member text NOT NULL,
    "position" integer NOT NULL,
    agree boolean NOT NULL,
    why text NOT NULL,
    at timestamp with time zone NOT NULL,
    CONSTRAINT votes_member_check CHECK ((octet_length(member) <= 200)),
    CONSTRAINT votes_team_check CHECK ((octet_length(team) <= 200)),
    CONSTRAINT votes_why_check CHECK ((octet_length(why) <= 65536))
);
CREATE TABLE dbbot.workers (
    id integer NOT NULL,
    host text NOT NULL,
    version text NOT NULL,
    started timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    CONSTRAINT workers_host_check CHECK ((octet_length(host) <= 1000)),
    CONSTRAINT workers_version_check CHECK ((octet_length(version) <= 200))
);
ALTER TABLE dbbot.workers ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME dbbot.workers_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
ALTER TABLE ONLY dbbot.river_job ALTER COLUMN id SET DEFAULT nextval('dbbot.river_job_id_seq'::regclass);
ALTER TABLE ONLY dbbot.river_notification ALTER COLUMN id SET DEFAULT nextval('dbbot.river_notification_id_seq'::regclass);
INSERT INTO dbbot.audit VALUES (1, '2027-01-05 17:01:00.942747+00', '', '', '', 'start', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 0, '', '1 database on example', '\x0000000000000000000000000000000000000000000000000000000000000000', '\x16d0280b8e8b04e66aabab9ba199b885dad1b9f5493663f7283a556747e775de');
INSERT INTO dbbot.audit VALUES (2, '2027-01-05 17:01:01.050498+00', 'T0DEMO', 'U0ANA', 'ana', 'asked', '', 'pending', 1, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', 'C0ORDERS', '', 'command:N4NU2CG642X4WFV7PWNFCYH3HG', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x16d0280b8e8b04e66aabab9ba199b885dad1b9f5493663f7283a556747e775de', '\xc2193d95388c3f4fc5bd563346c5d1f7f3d7f1c28acf29bddbf2316321f6bb77');
INSERT INTO dbbot.audit VALUES (3, '2027-01-05 17:01:01.09209+00', 'T0DEMO', 'U0LEE', 'lee', 'agreed', 'pending', 'approved', 1, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', 'C0ORDERS', '1799168461.065177', 'click:C0ORDERS:1799168461.065177:1799168461.078646:U0LEE', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\xc2193d95388c3f4fc5bd563346c5d1f7f3d7f1c28acf29bddbf2316321f6bb77', '\xa7b8627795df992585f4b3218e7d9b0ce872511d0733ba3fe423cba078e70754');
INSERT INTO dbbot.audit VALUES (4, '2027-01-05 17:01:01.130788+00', '', '', '', 'claimed', 'approved', 'approved', 1, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', 'C0ORDERS', '', 'command:N4NU2CG642X4WFV7PWNFCYH3HG', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\xa7b8627795df992585f4b3218e7d9b0ce872511d0733ba3fe423cba078e70754', '\xbf45ac1d155b548d7e33b92d3e263cb8b1094a38204e8e519b19755b8ac2539a');
INSERT INTO dbbot.audit VALUES (5, '2027-01-05 17:01:01.211856+00', '', '', '', 'started', 'approved', 'running', 1, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', 'C0ORDERS', '', 'command:N4NU2CG642X4WFV7PWNFCYH3HG', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\xbf45ac1d155b548d7e33b92d3e263cb8b1094a38204e8e519b19755b8ac2539a', '\xe9233d9732dd7e2fd3ac85f218680fcee687def7a2b60093cf966b267f6a2cc6');
INSERT INTO dbbot.audit VALUES (6, '2027-01-05 17:01:01.262501+00', '', '', '', 'finished', 'running', 'succeeded', 1, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', 'C0ORDERS', '', 'command:N4NU2CG642X4WFV7PWNFCYH3HG', '4fa4ada5177d2e4c', '(development)', 1, '', 'succeeded', '\xe9233d9732dd7e2fd3ac85f218680fcee687def7a2b60093cf966b267f6a2cc6', '\xde571378f3570b1c3f13219590077deefe32091833856fdb358d33654feaba40');
INSERT INTO dbbot.audit VALUES (7, '2027-01-05 17:01:01.422199+00', 'T0DEMO', 'U0ANA', 'ana', 'asked', '', 'pending', 2, 'migrate up', 'change', 'shop', 'production', '4989202469375579194', 'test_1', '95d604a69ffdf8181c191fa9ceeb89dce79cac99319a65ed761f3fae12cd936e', 'C0ORDERS', '', 'command:BECGOZ4DXVQWVN3L7WFN76OJ27', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\xde571378f3570b1c3f13219590077deefe32091833856fdb358d33654feaba40', '\x7d6083eea59eb4bafde5aeccc81f29ea54965fcef96c80d5dd217da20ffc1dc2');
INSERT INTO dbbot.audit VALUES (8, '2027-01-05 17:01:01.555348+00', '', '', '', 'stop', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 1, '', 'on example', '\x7d6083eea59eb4bafde5aeccc81f29ea54965fcef96c80d5dd217da20ffc1dc2', '\xa24aad37a782977077216da64a17e9aad9563b0dc415397cd7fdeb24de87f60a');
INSERT INTO dbbot.audit VALUES (9, '2027-01-05 17:01:02.340849+00', 'terminal', 'root', 'root', 'audit exported', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 0, '', 'to a terminal, all of it', '\xa24aad37a782977077216da64a17e9aad9563b0dc415397cd7fdeb24de87f60a', '\x89630f168ea00354f5fd6654bf21406b387de91f9c234665a9815882e926b32c');
INSERT INTO dbbot.audit_head VALUES (true, 9, '\x89630f168ea00354f5fd6654bf21406b387de91f9c234665a9815882e926b32c');
INSERT INTO dbbot.board VALUES (true, 0, '{}');
INSERT INTO dbbot.compatible VALUES (true, 1);
INSERT INTO dbbot.inbox VALUES ('command command:N4NU2CG642X4WFV7PWNFCYH3HG', 'command', 'T0DEMO', 'U0ANA', 'migrate up shop', 'C0ORDERS', '', '2027-01-05 17:01:00.966326+00', 1, '2027-01-05 17:01:01.05748+00', 'request #1');
INSERT INTO dbbot.inbox VALUES ('press click:C0ORDERS:1799168461.065177:1799168461.078646:U0LEE', 'press', 'T0DEMO', 'U0LEE', 'Approve', 'C0ORDERS', '1799168461.065177', '2027-01-05 17:01:01.084892+00', 1, '2027-01-05 17:01:01.084892+00', '');
INSERT INTO dbbot.inbox VALUES ('command command:BECGOZ4DXVQWVN3L7WFN76OJ27', 'command', 'T0DEMO', 'U0ANA', 'migrate up shop', 'C0ORDERS', '', '2027-01-05 17:01:01.367878+00', 1, '2027-01-05 17:01:01.425623+00', 'request #2');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (2, '1-2-requester', 1, 'direct', 'U0ANA', '', '\x7b2256696577223a7b225469746c65223a22f09f918d202331206d6967726174652075702073686f703a20617070726f766564222c2256657264696374223a22222c224c656164223a5b7b2254657874223a22456e6f7567682070656f706c652068617665206167726565642e20227d2c7b2254657874223a2249742073746172747320696e2061206d6f6d656e742e227d5d2c225061727473223a6e756c6c2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'D0ANA', '1799168461.107934', 'http://127.0.0.1:41809/archives/D0ANA/p1799168461107934', 0, 1, NULL, 0, '', false, '2027-01-05 17:01:01.087522+00', '2027-01-05 17:01:01.118824+00', '2027-01-05 17:01:01.118824+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (1, 'card #1', 1, 'card', 'C0ORDERS', '', NULL, 6, 6, 'C0ORDERS', '1799168461.065177', 'http://127.0.0.1:41809/archives/C0ORDERS/p1799168461065177', 0, 5, NULL, 0, '', false, '2027-01-05 17:01:01.042405+00', '2027-01-05 17:01:01.276243+00', '2027-01-05 17:01:01.276243+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (3, '1-5-requester', 1, 'direct', 'U0ANA', '', '\x7b2256696577223a7b225469746c65223a22e29c85202331206d6967726174652075702073686f703a20737563636565646564222c2256657264696374223a22222c224c656164223a5b7b2254657874223a22446f6e6520696e203536206d732e20227d2c7b2254657874223a2273686f702069732061742031206e6f772e227d5d2c225061727473223a6e756c6c2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'D0ANA', '1799168461.275792', 'http://127.0.0.1:41809/archives/D0ANA/p1799168461275792', 0, 1, NULL, 0, '', false, '2027-01-05 17:01:01.261318+00', '2027-01-05 17:01:01.277423+00', '2027-01-05 17:01:01.277423+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (4, '1-5-details', 1, 'reply', 'C0ORDERS', '', '\x7b2256696577223a7b225469746c65223a2231206d6967726174696f6e206170706c696564222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2273686f702069732061742031206e6f772e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e20352e38206d73227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'C0ORDERS', '1799168461.277012', 'http://127.0.0.1:41809/archives/C0ORDERS/p1799168461277012?thread_ts=1799168461.065177&cid=C0ORDERS', 0, 1, NULL, 0, '', false, '2027-01-05 17:01:01.261397+00', '2027-01-05 17:01:01.277831+00', '2027-01-05 17:01:01.277832+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (5, 'card #2', 2, 'card', 'C0ORDERS', '', NULL, 1, 1, 'C0ORDERS', '1799168461.430511', 'http://127.0.0.1:41809/archives/C0ORDERS/p1799168461430511', 0, 1, NULL, 0, '', false, '2027-01-05 17:01:01.421039+00', '2027-01-05 17:01:01.433603+00', '2027-01-05 17:01:01.433604+00');
INSERT INTO dbbot.requests OVERRIDING SYSTEM VALUE VALUES (1, 5, 'succeeded', '2027-01-05 17:01:01.260723+00', 'command:N4NU2CG642X4WFV7PWNFCYH3HG', 'migrate up', 'migrate up shop', 'change', 'shop', 'production', '4989202469375579194', 'test_1', 'T0DEMO', 'U0ANA', '', 'C0ORDERS', '', '\x7b22616c696173223a2273686f70222c2273797374656d223a2234393839323032343639333735353739313934222c226461746162617365223a22746573745f31222c22736368656d61223a227075626c6963222c22746f6f6c223a22676f6c616e672d6d696772617465222c2266726f6d223a22222c22746f223a2231222c226261636b7570223a22222c227374657073223a5b7b226e616d65223a22315f6e6f746573222c22646f776e223a66616c73652c2266696c65223a22315f6e6f7465732e75702e73716c222c2273756d223a2239353936343061333639663732326566353531306166346261636335306336323462323138306334626233653232336361323264326231356364616232633831222c226279746573223a35312c226d6f6465223a227472616e73616374696f6e222c2266726f6d223a22222c22746f223a2231222c22726573756d65223a66616c73652c22736b6970223a302c2272656d6f766573223a6e756c6c7d5d7d', '\x7b225469746c65223a2255702066726f6d2074686520626567696e6e696e6720746f2031222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e2054686520636865636b2066696e6473206e6f7468696e6720746f207761726e206f662e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e3a20616c6c206f72206e6f7468696e673b206120776179206261636b20657869737473227d5d2c224c696e6573223a5b5b7b2254657874223a224e6f626f64792077616974732e227d5d2c5b7b224b696e64223a227374726f6e67222c2254657874223a226e6f7465227d2c7b2254657874223a222c206c696e6520312c20227d2c7b224b696e64223a226c69746572616c222c2254657874223a226e6172726f772d6b6579227d2c7b2254657874223a223a2069642069732061207072696d617279206b6579206e6172726f776572207468616e20626967696e742e20497420656e647320617420322e312062696c6c696f6e20726f77732028736d616c6c696e743a2033322c373637292c20616c736f20636f756e74696e672074686f73652064656c657465643b20776964656e696e67206974207468656e20726577726974657320746865207461626c652e227d5d5d2c22427574746f6e73223a6e756c6c7d7d2c7b22436f6465223a7b225469746c65223a22315f6e6f7465732e75702e73716c2c2073756d20393539363430613336396637222c2254657874223a22435245415445205441424c45206e6f7465732028696420696e74205052494d415259204b45592c20626f64792074657874293b227d7d5d2c224e6f746573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c20616e64207468656e20747269657320616761696e206c617465722e20676f6c616e672d6d6967726174652c20506f737467726553514c2031352e227d5d2c5b7b2254657874223a2257686f207761697473206973206a7564676564206279207468652072756c65733b206e6f7468696e6720776173207265686561727365642e227d5d5d2c22427574746f6e73223a6e756c6c7d', '43c58e5f724743c9dc8286c7547a554cfed08ec0423d08465b2721fb683fa190', '{leads}', 1, '00:30:00', false, false, '2027-01-05 17:01:01.035899+00', '2027-01-05 17:31:01.085822+00', NULL, '', '', '', false, 1, 1, 0, '2027-01-05 17:01:01.085822+00', '2027-01-05 17:01:01.203682+00', '2027-01-05 17:01:01.259754+00', '', 0, 0, '2027-01-05 17:01:01.21308+00', NULL, NULL, NULL, NULL, '\x7b225469746c65223a2231206d6967726174696f6e206170706c696564222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2273686f702069732061742031206e6f772e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e20352e38206d73227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d');
INSERT INTO dbbot.requests OVERRIDING SYSTEM VALUE VALUES (2, 1, 'pending', '2027-01-05 17:01:01.420523+00', 'command:BECGOZ4DXVQWVN3L7WFN76OJ27', 'migrate up', 'migrate up shop', 'change', 'shop', 'production', '4989202469375579194', 'test_1', 'T0DEMO', 'U0ANA', '', 'C0ORDERS', '', '\x7b22616c696173223a2273686f70222c2273797374656d223a2234393839323032343639333735353739313934222c226461746162617365223a22746573745f31222c22736368656d61223a227075626c6963222c22746f6f6c223a22676f6c616e672d6d696772617465222c2266726f6d223a2231222c22746f223a2232222c226261636b7570223a22222c227374657073223a5b7b226e616d65223a22325f696e646578222c22646f776e223a66616c73652c2266696c65223a22325f696e6465782e75702e73716c222c2273756d223a2232363964393638353730343264613961343539366339623630353964643731646334656637393238393537616461336235376561363663623731616264636436222c226279746573223a34302c226d6f6465223a227472616e73616374696f6e222c2266726f6d223a2231222c22746f223a2232222c22726573756d65223a66616c73652c22736b6970223a302c2272656d6f766573223a6e756c6c7d5d7d', '\x7b225469746c65223a2255702066726f6d203120746f2032222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e2054686520636865636b2066696e6473206e6f7468696e6720746f207761726e206f662e205468657265206973206e6f20776179206261636b2066726f6d20325f696e6465782e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a5b5b7b2254657874223a22546865206f6e6c7920776179206261636b2066726f6d20325f696e64657820697320746f20726573746f72652061206261636b75703a20227d2c7b224b696e64223a226c69746572616c222c2254657874223a222f6462206261636b7570206e6f772073686f70227d2c7b2254657874223a222074616b6573206f6e652e227d5d5d2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22325f696e646578222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e3a20616c6c206f72206e6f7468696e67227d5d2c224c696e6573223a5b5b7b2254657874223a224c696e6520312c20227d2c7b224b696e64223a226c69746572616c222c2254657874223a2243524541544520494e444558227d2c7b2254657874223a223a20777269746573206f66206e6f7465732077616974207768696c6520657665727920726f772069732072656164202861626f757420383120726f77732c2038206b4229227d5d2c5b7b224b696e64223a227374726f6e67222c2254657874223a226e6f7465227d2c7b2254657874223a222c206c696e6520312c20227d2c7b224b696e64223a226c69746572616c222c2254657874223a22696e6465782d626c6f636b732d777269746573227d2c7b2254657874223a223a2054686520696e646578206f6e206e6f746573206973206275696c74207768696c6520746865207461626c6520697320636c6f73656420746f207772697465732e227d5d2c5b7b2254657874223a2253616665723a20227d2c7b224b696e64223a226c69746572616c222c2254657874223a2243524541544520494e44455820434f4e43555252454e544c59206e6f7465735f626f6479204f4e206e6f746573205553494e472062747265652028626f6479293b227d5d5d2c22427574746f6e73223a6e756c6c7d7d2c7b22436f6465223a7b225469746c65223a22325f696e6465782e75702e73716c2c2073756d20323639643936383537303432222c2254657874223a2243524541544520494e444558206e6f7465735f626f6479204f4e206e6f7465732028626f6479293b227d7d5d2c224e6f746573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c20616e64207468656e20747269657320616761696e206c617465722e20676f6c616e672d6d6967726174652c20506f737467726553514c2031352e227d5d2c5b7b2254657874223a2257686f207761697473206973206a7564676564206279207468652072756c65733b206e6f7468696e6720776173207265686561727365642e227d5d5d2c22427574746f6e73223a6e756c6c7d', '95d604a69ffdf8181c191fa9ceeb89dce79cac99319a65ed761f3fae12cd936e', '{leads}', 1, '00:30:00', false, false, '2027-01-05 17:01:01.420003+00', '2027-01-05 17:31:01.420003+00', NULL, '', '', '', false, 0, 0, 0, NULL, NULL, NULL, '', 0, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO dbbot.river_job VALUES (1, 'scheduled', 0, 8, NULL, '2027-01-05 17:01:01.04364+00', NULL, '2027-01-05 17:21:01.035899+00', 1, '{"ID": 1}', NULL, NULL, 'remind', '{}', 'dbbot_clock', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (2, 'scheduled', 0, 8, NULL, '2027-01-05 17:01:01.04364+00', NULL, '2027-01-05 17:31:01.035899+00', 1, '{"ID": 1}', NULL, NULL, 'expire', '{}', 'dbbot_clock', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (3, 'completed', 1, 1, '2027-01-05 17:01:01.05444+00', '2027-01-05 17:01:01.04364+00', '2027-01-05 17:01:01.058463+00', '2027-01-05 17:01:01.04364+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (4, 'completed', 1, 20, '2027-01-05 17:01:01.05444+00', '2027-01-05 17:01:01.04364+00', '2027-01-05 17:01:01.068114+00', '2027-01-05 17:01:01.04364+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (7, 'completed', 1, 20, '2027-01-05 17:01:01.09406+00', '2027-01-05 17:01:01.087727+00', '2027-01-05 17:01:01.12228+00', '2027-01-05 17:01:01.087727+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (8, 'completed', 1, 20, '2027-01-05 17:01:01.09406+00', '2027-01-05 17:01:01.087727+00', '2027-01-05 17:01:01.119136+00', '2027-01-05 17:01:01.087727+00', 1, '{"ID": 2}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (9, 'completed', 1, 1, '2027-01-05 17:01:01.135393+00', '2027-01-05 17:01:01.124333+00', '2027-01-05 17:01:01.140401+00', '2027-01-05 17:01:01.124333+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (10, 'completed', 1, 20, '2027-01-05 17:01:01.135393+00', '2027-01-05 17:01:01.124333+00', '2027-01-05 17:01:01.149657+00', '2027-01-05 17:01:01.124333+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (11, 'completed', 1, 1, '2027-01-05 17:01:01.212538+00', '2027-01-05 17:01:01.208486+00', '2027-01-05 17:01:01.213597+00', '2027-01-05 17:01:01.208486+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (12, 'completed', 1, 20, '2027-01-05 17:01:01.212538+00', '2027-01-05 17:01:01.208486+00', '2027-01-05 17:01:01.228639+00', '2027-01-05 17:01:01.208486+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (17, 'scheduled', 0, 8, NULL, '2027-01-05 17:01:01.421345+00', NULL, '2027-01-05 17:21:01.420003+00', 1, '{"ID": 2}', NULL, NULL, 'remind', '{}', 'dbbot_clock', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (18, 'scheduled', 0, 8, NULL, '2027-01-05 17:01:01.421345+00', NULL, '2027-01-05 17:31:01.420003+00', 1, '{"ID": 2}', NULL, NULL, 'expire', '{}', 'dbbot_clock', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (6, 'completed', 1, 1, '2027-01-05 17:01:01.09406+00', '2027-01-05 17:01:01.087727+00', '2027-01-05 17:01:01.444427+00', '2027-01-05 17:01:01.087727+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (5, 'completed', 1, 1, '2027-01-05 17:01:01.110803+00', '2027-01-05 17:01:01.087727+00', '2027-01-05 17:01:01.268079+00', '2027-01-05 17:01:01.087727+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'run', '{}', 'dbbot_run', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (13, 'completed', 1, 1, '2027-01-05 17:01:01.263097+00', '2027-01-05 17:01:01.261659+00', '2027-01-05 17:01:01.264092+00', '2027-01-05 17:01:01.261659+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (14, 'completed', 1, 20, '2027-01-05 17:01:01.263097+00', '2027-01-05 17:01:01.261659+00', '2027-01-05 17:01:01.276369+00', '2027-01-05 17:01:01.261659+00', 1, '{"ID": 1}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (15, 'completed', 1, 20, '2027-01-05 17:01:01.263097+00', '2027-01-05 17:01:01.261659+00', '2027-01-05 17:01:01.277572+00', '2027-01-05 17:01:01.261659+00', 1, '{"ID": 3}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (16, 'completed', 1, 20, '2027-01-05 17:01:01.263097+00', '2027-01-05 17:01:01.261659+00', '2027-01-05 17:01:01.277965+00', '2027-01-05 17:01:01.261659+00', 1, '{"ID": 4}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (19, 'completed', 1, 1, '2027-01-05 17:01:01.423035+00', '2027-01-05 17:01:01.421345+00', '2027-01-05 17:01:01.425438+00', '2027-01-05 17:01:01.421345+00', 1, '{}', '{dbbot-ff1999e95dc091e6}', NULL, 'redraw', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_job VALUES (20, 'completed', 1, 20, '2027-01-05 17:01:01.423035+00', '2027-01-05 17:01:01.421345+00', '2027-01-05 17:01:01.433859+00', '2027-01-05 17:01:01.421345+00', 1, '{"ID": 5}', '{dbbot-ff1999e95dc091e6}', NULL, 'deliver', '{}', 'dbbot_talk', '{}', NULL, NULL);
INSERT INTO dbbot.river_migration VALUES ('main', 1, '2027-01-05 17:01:00.858472+00');
INSERT INTO dbbot.river_migration VALUES ('main', 2, '2027-01-05 17:01:00.86582+00');
INSERT INTO dbbot.river_migration VALUES ('main', 3, '2027-01-05 17:01:00.878602+00');
INSERT INTO dbbot.river_migration VALUES ('main', 4, '2027-01-05 17:01:00.880523+00');
INSERT INTO dbbot.river_migration VALUES ('main', 5, '2027-01-05 17:01:00.887159+00');
INSERT INTO dbbot.river_migration VALUES ('main', 6, '2027-01-05 17:01:00.904401+00');
INSERT INTO dbbot.river_migration VALUES ('main', 7, '2027-01-05 17:01:00.907944+00');
INSERT INTO dbbot.river_migration VALUES ('main', 8, '2027-01-05 17:01:00.930623+00');
INSERT INTO dbbot.river_queue VALUES ('dbbot_talk', '2027-01-05 17:01:00.966813+00', '{}', NULL, '2027-01-05 17:01:00.966813+00');
INSERT INTO dbbot.river_queue VALUES ('dbbot_clock', '2027-01-05 17:01:00.970901+00', '{}', NULL, '2027-01-05 17:01:00.970901+00');
INSERT INTO dbbot.river_queue VALUES ('dbbot_run', '2027-01-05 17:01:00.971485+00', '{}', NULL, '2027-01-05 17:01:00.971485+00');
INSERT INTO dbbot.river_queue VALUES ('dbbot_signal', '2027-01-05 17:01:00.977909+00', '{}', NULL, '2027-01-05 17:01:00.977909+00');
INSERT INTO dbbot.schema_migrations VALUES (5, false);
INSERT INTO dbbot.tokens VALUES ('UAWMKVFEQPQXLLNRXFNBL45M73', 1, 1, '', '');
INSERT INTO dbbot.tokens VALUES ('MXROBKPH4AGM66FTSKGSSI36ZB', 2, 5, '', '');
INSERT INTO dbbot.votes VALUES (1, 'T0DEMO', 'U0LEE', 0, true, '', '2027-01-05 17:01:01.085822+00');
INSERT INTO dbbot.workers OVERRIDING SYSTEM VALUE VALUES (1, 'example', '(development)', '2027-01-05 17:01:00.94571+00');
SELECT pg_catalog.setval('dbbot.messages_id_seq', 5, true);
SELECT pg_catalog.setval('dbbot.requests_id_seq', 2, true);
SELECT pg_catalog.setval('dbbot.river_job_id_seq', 20, true);
SELECT pg_catalog.setval('dbbot.river_notification_id_seq', 1, false);
SELECT pg_catalog.setval('dbbot.workers_id_seq', 1, true);
ALTER TABLE ONLY dbbot.alarms
    ADD CONSTRAINT alarms_pkey PRIMARY KEY (key);
ALTER TABLE ONLY dbbot.audit_head
    ADD CONSTRAINT audit_head_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY dbbot.audit
    ADD CONSTRAINT audit_pkey PRIMARY KEY (seq);
ALTER TABLE ONLY dbbot.audit
    ADD CONSTRAINT audit_prev_key UNIQUE (prev);
ALTER TABLE ONLY dbbot.board
    ADD CONSTRAINT board_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY dbbot.compatible
    ADD CONSTRAINT compatible_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY dbbot.homes
    ADD CONSTRAINT homes_pkey PRIMARY KEY (team, member);
ALTER TABLE ONLY dbbot.inbox
    ADD CONSTRAINT inbox_pkey PRIMARY KEY (key);
ALTER TABLE ONLY dbbot.looks
    ADD CONSTRAINT looks_pkey PRIMARY KEY (database);
ALTER TABLE ONLY dbbot.messages
    ADD CONSTRAINT messages_key_key UNIQUE (key);
ALTER TABLE ONLY dbbot.messages
    ADD CONSTRAINT messages_pkey PRIMARY KEY (id);
ALTER TABLE ONLY dbbot.requests
    ADD CONSTRAINT requests_key_key UNIQUE (key);
ALTER TABLE ONLY dbbot.requests
    ADD CONSTRAINT requests_pkey PRIMARY KEY (id);
ALTER TABLE ONLY dbbot.river_job
    ADD CONSTRAINT river_job_pkey PRIMARY KEY (id);
ALTER TABLE ONLY dbbot.river_leader
    ADD CONSTRAINT river_leader_pkey PRIMARY KEY (name);
ALTER TABLE ONLY dbbot.river_migration
    ADD CONSTRAINT river_migration_pkey1 PRIMARY KEY (line, version);
ALTER TABLE ONLY dbbot.river_notification
    ADD CONSTRAINT river_notification_pkey PRIMARY KEY (id);
ALTER TABLE ONLY dbbot.river_queue
    ADD CONSTRAINT river_queue_pkey PRIMARY KEY (name);
ALTER TABLE ONLY dbbot.samples
    ADD CONSTRAINT samples_pkey PRIMARY KEY (database, step, at);
ALTER TABLE ONLY dbbot.schedules
    ADD CONSTRAINT schedules_pkey PRIMARY KEY (key);
ALTER TABLE ONLY dbbot.schema_migrations
    ADD CONSTRAINT schema_migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY dbbot.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (token);
ALTER TABLE ONLY dbbot.votes
    ADD CONSTRAINT votes_pkey PRIMARY KEY (request, team, member);
ALTER TABLE ONLY dbbot.workers
    ADD CONSTRAINT workers_pkey PRIMARY KEY (id);
CREATE INDEX audit_database ON dbbot.audit USING btree (database, seq);
CREATE INDEX audit_person ON dbbot.audit USING btree (team, member, seq) WHERE (member <> ''::text);
CREATE INDEX audit_request ON dbbot.audit USING btree (request, seq) WHERE (request <> 0);
CREATE INDEX audit_start ON dbbot.audit USING btree (seq) WHERE (event = 'start'::text);
CREATE INDEX homes_opened ON dbbot.homes USING btree (opened);
CREATE INDEX inbox_settled ON dbbot.inbox USING btree (settled) WHERE (settled IS NOT NULL);
CREATE INDEX inbox_unsettled ON dbbot.inbox USING btree (worker) WHERE (settled IS NULL);
CREATE UNIQUE INDEX messages_card ON dbbot.messages USING btree (request) WHERE (kind = 'card'::text);
CREATE INDEX messages_due ON dbbot.messages USING btree (due) WHERE ((sent < wanted) AND (NOT lost));
CREATE INDEX messages_said ON dbbot.messages USING btree (sent_at) WHERE ((kind <> 'card'::text) AND (sent >= wanted));
CREATE INDEX requests_asker ON dbbot.requests USING btree (requester_team, requester_user, id);
CREATE INDEX requests_database ON dbbot.requests USING btree (database, id);
CREATE INDEX requests_open ON dbbot.requests USING btree (state, id) WHERE (state = ANY (ARRAY['pending'::text, 'approved'::text, 'running'::text]));
CREATE INDEX requests_recent ON dbbot.requests USING btree (COALESCE(ended, asked));
CREATE UNIQUE INDEX requests_running ON dbbot.requests USING btree (system, catalog) WHERE ((state = 'running'::text) AND (command <> ALL (ARRAY['cancel'::text, 'terminate'::text])));
CREATE UNIQUE INDEX requests_wish ON dbbot.requests USING btree (digest, system, catalog, command) WHERE (state = ANY (ARRAY['pending'::text, 'approved'::text, 'running'::text]));
CREATE INDEX river_job_args_index ON dbbot.river_job USING gin (args);
CREATE INDEX river_job_kind ON dbbot.river_job USING btree (kind);
CREATE INDEX river_job_metadata_index ON dbbot.river_job USING gin (metadata);
CREATE INDEX river_job_prioritized_fetching_index ON dbbot.river_job USING btree (state, queue, priority, scheduled_at, id);
CREATE INDEX river_job_state_and_finalized_at_index ON dbbot.river_job USING btree (state, finalized_at) WHERE (finalized_at IS NOT NULL);
CREATE UNIQUE INDEX river_job_unique_idx ON dbbot.river_job USING btree (unique_key) WHERE ((unique_key IS NOT NULL) AND (unique_states IS NOT NULL) AND dbbot.river_job_state_in_bitmask(unique_states, state));
CREATE INDEX river_notification_created_at_idx ON dbbot.river_notification USING btree (created_at);
CREATE INDEX river_notification_topic_id_idx ON dbbot.river_notification USING btree (topic, id);
CREATE UNIQUE INDEX tokens_home ON dbbot.tokens USING btree (request, team, member) WHERE (message IS NULL);
CREATE UNIQUE INDEX tokens_message ON dbbot.tokens USING btree (message) WHERE (message IS NOT NULL);
CREATE TRIGGER grows BEFORE UPDATE ON dbbot.audit_head FOR EACH ROW EXECUTE FUNCTION dbbot.audit_head_grows();
ALTER TABLE dbbot.audit_head ENABLE ALWAYS TRIGGER grows;
CREATE TRIGGER stays BEFORE DELETE OR UPDATE OR TRUNCATE ON dbbot.audit FOR EACH STATEMENT EXECUTE FUNCTION dbbot.audit_stays();
ALTER TABLE dbbot.audit ENABLE ALWAYS TRIGGER stays;
CREATE TRIGGER stays BEFORE DELETE OR TRUNCATE ON dbbot.audit_head FOR EACH STATEMENT EXECUTE FUNCTION dbbot.audit_stays();
ALTER TABLE dbbot.audit_head ENABLE ALWAYS TRIGGER stays;
ALTER TABLE ONLY dbbot.tokens
    ADD CONSTRAINT tokens_message_fkey FOREIGN KEY (message) REFERENCES dbbot.messages(id) ON DELETE CASCADE;
ALTER TABLE ONLY dbbot.tokens
    ADD CONSTRAINT tokens_request_fkey FOREIGN KEY (request) REFERENCES dbbot.requests(id);
ALTER TABLE ONLY dbbot.votes
    ADD CONSTRAINT votes_request_fkey FOREIGN KEY (request) REFERENCES dbbot.requests(id);
