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
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE dbbot.agent_tokens (
    id text NOT NULL,
    hash bytea NOT NULL,
    team text NOT NULL,
    member text NOT NULL,
    created timestamp with time zone NOT NULL,
    expires timestamp with time zone NOT NULL,
    used timestamp with time zone,
    CONSTRAINT agent_tokens_hash_check CHECK ((octet_length(hash) = 32))
);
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
CREATE TABLE dbbot.statement_readings (
    database text NOT NULL,
    at timestamp with time zone NOT NULL,
    format integer NOT NULL,
    reading text NOT NULL,
    CONSTRAINT statement_readings_database_check CHECK ((octet_length(database) <= 1000)),
    CONSTRAINT statement_readings_reading_check CHECK ((octet_length(reading) <= 1048576))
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
INSERT INTO dbbot.audit VALUES (1, '2027-01-05 16:57:51.389609+00', '', '', '', 'start', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 0, '', '1 database on example', '\x0000000000000000000000000000000000000000000000000000000000000000', '\x6b6f989f887ac80f0ef3edca7aab629cb0129846eb4640d692ebde3497d3b6bd');
INSERT INTO dbbot.audit VALUES (2, '2027-01-05 16:57:52.170413+00', 'T0DEMO', 'U0ANA', 'ana', 'asked', '', 'pending', 1, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', 'C0ORDERS', 'de2b163eb6cbf7c6f8ddcfe01271f3047be41a3fabe30093488d854409a16137', 'command:XDOEKP27POA6XJEJZEI6U33BPX', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x6b6f989f887ac80f0ef3edca7aab629cb0129846eb4640d692ebde3497d3b6bd', '\x4d988950244684643831dc852e5b07b2ddec4d79842cd3e41f2694fca3f8ee93');
INSERT INTO dbbot.audit VALUES (3, '2027-01-05 16:57:52.340237+00', 'T0DEMO', 'U0LEE', 'lee', 'agreed', 'pending', 'approved', 1, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', 'C0ORDERS', '1799168272.278038', 'click:C0ORDERS:1799168272.278038:1799168272.283967:U0LEE', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x4d988950244684643831dc852e5b07b2ddec4d79842cd3e41f2694fca3f8ee93', '\x2fcde96ab809723fb1b1e6a2d58316455c20d999108a550065c2d307109f5cbd');
INSERT INTO dbbot.audit VALUES (4, '2027-01-05 16:57:52.357614+00', '', '', '', 'claimed', 'approved', 'approved', 1, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', 'C0ORDERS', '', 'command:XDOEKP27POA6XJEJZEI6U33BPX', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x2fcde96ab809723fb1b1e6a2d58316455c20d999108a550065c2d307109f5cbd', '\x75a50113b42eb8d1053726232d8e6e2a42d843d7950d7d6e35323e9174fd5904');
INSERT INTO dbbot.audit VALUES (5, '2027-01-05 16:57:52.70821+00', '', '', '', 'started', 'approved', 'running', 1, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', 'C0ORDERS', '', 'command:XDOEKP27POA6XJEJZEI6U33BPX', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x75a50113b42eb8d1053726232d8e6e2a42d843d7950d7d6e35323e9174fd5904', '\xe1b48a0ee1e4cb8196fbd8377e8d7dc0ab600c65f65bbc873ad3589ddcfd210e');
INSERT INTO dbbot.audit VALUES (6, '2027-01-05 16:57:52.871736+00', '', '', '', 'finished', 'running', 'succeeded', 1, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', 'C0ORDERS', '', 'command:XDOEKP27POA6XJEJZEI6U33BPX', '4fa4ada5177d2e4c', '(development)', 1, '', 'succeeded', '\xe1b48a0ee1e4cb8196fbd8377e8d7dc0ab600c65f65bbc873ad3589ddcfd210e', '\x91958ea401b4d9f95e05245c1a02d5fd73c352f7cfc024a294a4c9bbe757de9b');
INSERT INTO dbbot.audit VALUES (7, '2027-01-05 16:57:53.287016+00', 'T0DEMO', 'U0ANA', 'ana', 'asked', '', 'pending', 2, 'migrate up', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'e1861d4f4b132ef55ace63956359788765f7ace9b8c10ce6d28f657d8422fb06', 'C0ORDERS', 'e4fc2b07c1f67b46f15c2f918fe3b68e735c8a5021c764c8871990ae1d695901', 'command:FWI7QB2O43K2BCT5ZUGIKAESKG', '4fa4ada5177d2e4c', '(development)', 1, '', '', '\x91958ea401b4d9f95e05245c1a02d5fd73c352f7cfc024a294a4c9bbe757de9b', '\x98ba0267fdb5bc10ccfe938ed603ed58701f8ae6550ee3323fcbbf14e8a7460d');
INSERT INTO dbbot.audit VALUES (8, '2027-01-05 16:57:54.496468+00', '', '', '', 'stop', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 1, '', 'on example', '\x98ba0267fdb5bc10ccfe938ed603ed58701f8ae6550ee3323fcbbf14e8a7460d', '\x3f00ccef7d4a62e44dc7907b77274ee38e0e62c947bfccd7e90c9d3f06c8bac7');
INSERT INTO dbbot.audit VALUES (9, '2027-01-05 16:57:55.895229+00', 'terminal', 'root', 'root', 'audit exported', '', '', 0, '', '', '', '', '', '', '', '', '', '', '4fa4ada5177d2e4c', '(development)', 0, '', 'to a terminal, all of it', '\x3f00ccef7d4a62e44dc7907b77274ee38e0e62c947bfccd7e90c9d3f06c8bac7', '\x984a9c1cb4f7cf381c46e0ceccc0441a307730924d02b7237d5b19fca90a4cad');
INSERT INTO dbbot.audit_head VALUES (true, 9, '\x984a9c1cb4f7cf381c46e0ceccc0441a307730924d02b7237d5b19fca90a4cad');
INSERT INTO dbbot.board VALUES (true, 2, '{"Last":0,"Looked":"2027-01-05T16:57:51.783031Z"}');
INSERT INTO dbbot.compatible VALUES (true, 1);
INSERT INTO dbbot.inbox VALUES ('command command:XDOEKP27POA6XJEJZEI6U33BPX', 'command', 'T0DEMO', 'U0ANA', 'migrate up shop', 'C0ORDERS', '', '2027-01-05 16:57:51.645681+00', 1, '2027-01-05 16:57:52.213488+00', 'request #1');
INSERT INTO dbbot.inbox VALUES ('press click:C0ORDERS:1799168272.278038:1799168272.283967:U0LEE', 'press', 'T0DEMO', 'U0LEE', 'Approve', 'C0ORDERS', '1799168272.278038', '2027-01-05 16:57:52.312596+00', 1, '2027-01-05 16:57:52.312596+00', '');
INSERT INTO dbbot.inbox VALUES ('command command:FWI7QB2O43K2BCT5ZUGIKAESKG', 'command', 'T0DEMO', 'U0ANA', 'migrate up shop', 'C0ORDERS', '', '2027-01-05 16:57:52.991931+00', 1, '2027-01-05 16:57:53.291806+00', 'request #2');
INSERT INTO dbbot.looks VALUES ('shop', '2027-01-05 16:57:51.77665+00', 3, 87, 0, 14643, 612, NULL, 0, 0);
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (2, '1-1-plan', 1, 'reply', 'C0ORDERS', '', '\x7b2256696577223a7b225469746c65223a2255702066726f6d2074686520626567696e6e696e6720746f2031222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e204e6f206c696e746572207761726e696e67732e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e3b2063616e20626520756e646f6e65227d5d2c224c696e6573223a5b5b7b2254657874223a22426c6f636b73206e6f7468696e672e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d2c7b22436f6465223a7b225469746c65223a22315f6e6f7465732e75702e73716c2c2073756d20393539363430613336396637222c2254657874223a22435245415445205441424c45206e6f7465732028696420696e74205052494d415259204b45592c20626f64792074657874293b227d7d2c7b2253656374696f6e223a7b225469746c65223a22486f772069742072756e73222c2256657264696374223a22222c2253756d6d617279223a5b7b2254657874223a22676f6c616e672d6d6967726174652c20506f737467726553514c203135227d5d2c224c696e6573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c207468656e2072657472696573206c617465722e227d5d2c5b7b2254657874223a224e6f74207265686561727365642e20426c6f636b696e6720697320657374696d6174656420627920746865206c696e74657227732072756c65732e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'C0ORDERS', '1799168272.333245', 'http://127.0.0.1:46401/archives/C0ORDERS/p1799168272333245?thread_ts=1799168272.278038&cid=C0ORDERS', 0, 1, NULL, 0, '', false, '2027-01-05 16:57:52.163999+00', '2027-01-05 16:57:52.336721+00', '2027-01-05 16:57:52.336721+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (1, 'card #1', 1, 'card', 'C0ORDERS', '', NULL, 6, 6, 'C0ORDERS', '1799168272.278038', 'http://127.0.0.1:46401/archives/C0ORDERS/p1799168272278038', 0, 6, NULL, 0, '', false, '2027-01-05 16:57:52.160989+00', '2027-01-05 16:57:52.910862+00', '2027-01-05 16:57:52.910862+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (4, '1-5-details', 1, 'reply', 'C0ORDERS', '', '\x7b2256696577223a7b225469746c65223a2231206d6967726174696f6e206170706c696564222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2273686f70206973206e6f7720617420312e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e203231206d73227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'C0ORDERS', '1799168272.919432', 'http://127.0.0.1:46401/archives/C0ORDERS/p1799168272919432?thread_ts=1799168272.278038&cid=C0ORDERS', 0, 1, NULL, 0, '', false, '2027-01-05 16:57:52.864474+00', '2027-01-05 16:57:52.928343+00', '2027-01-05 16:57:52.928343+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (3, '1-5-requester', 1, 'direct', 'U0ANA', '', '\x7b2256696577223a7b225469746c65223a22e29c85202331206d6967726174652075702073686f703a20737563636565646564222c2256657264696374223a22222c224c656164223a5b7b2254657874223a22446f6e6520696e20313537206d732e227d2c7b2254657874223a2220227d2c7b2254657874223a2273686f70206973206e6f7720617420312e227d5d2c225061727473223a6e756c6c2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'D0ANA', '1799168272.930485', 'http://127.0.0.1:46401/archives/D0ANA/p1799168272930485', 0, 1, NULL, 0, '', false, '2027-01-05 16:57:52.864396+00', '2027-01-05 16:57:52.940541+00', '2027-01-05 16:57:52.940541+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (5, 'card #2', 2, 'card', 'C0ORDERS', '', NULL, 1, 1, 'C0ORDERS', '1799168273.300252', 'http://127.0.0.1:46401/archives/C0ORDERS/p1799168273300252', 0, 1, NULL, 0, '', false, '2027-01-05 16:57:53.285169+00', '2027-01-05 16:57:53.30501+00', '2027-01-05 16:57:53.30501+00');
INSERT INTO dbbot.messages OVERRIDING SYSTEM VALUE VALUES (6, '2-1-plan', 2, 'reply', 'C0ORDERS', '', '\x7b2256696577223a7b225469746c65223a2255702066726f6d203120746f2032222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e204e6f206c696e746572207761726e696e67732e204e6f20646f776e206d6967726174696f6e3a20325f696e6465782e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a5b5b7b2254657874223a224f6e6c792061206261636b75702063616e20756e646f20325f696e6465783a2074616b65206f6e65207769746820227d2c7b224b696e64223a226c69746572616c222c2254657874223a222f6462206261636b7570206e6f772073686f70227d2c7b2254657874223a222e227d5d5d2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22325f696e646578222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e227d5d2c224c696e6573223a5b5b7b2254657874223a224c696e6520312c20227d2c7b224b696e64223a226c69746572616c222c2254657874223a2243524541544520494e444558227d2c7b2254657874223a223a20626c6f636b7320777269746573206f66206e6f746573207768696c6520697420726561647320657665727920726f7720283020726f77732c203020627974657329227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d2c7b22436f6465223a7b225469746c65223a22325f696e6465782e75702e73716c2c2073756d20323639643936383537303432222c2254657874223a2243524541544520494e444558206e6f7465735f626f6479204f4e206e6f7465732028626f6479293b227d7d2c7b2253656374696f6e223a7b225469746c65223a22486f772069742072756e73222c2256657264696374223a22222c2253756d6d617279223a5b7b2254657874223a22676f6c616e672d6d6967726174652c20506f737467726553514c203135227d5d2c224c696e6573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c207468656e2072657472696573206c617465722e227d5d2c5b7b2254657874223a224e6f74207265686561727365642e20426c6f636b696e6720697320657374696d6174656420627920746865206c696e74657227732072756c65732e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d', 1, 1, 'C0ORDERS', '1799168274.465546', 'http://127.0.0.1:46401/archives/C0ORDERS/p1799168274465546?thread_ts=1799168273.300252&cid=C0ORDERS', 0, 1, NULL, 0, '', false, '2027-01-05 16:57:53.285754+00', '2027-01-05 16:57:54.469418+00', '2027-01-05 16:57:54.469418+00');
INSERT INTO dbbot.requests OVERRIDING SYSTEM VALUE VALUES (1, 5, 'succeeded', '2027-01-05 16:57:52.863954+00', 'command:XDOEKP27POA6XJEJZEI6U33BPX', 'migrate up', '{"command":"migrate up","args":{"database":"shop"}}', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'T0DEMO', 'U0ANA', '', 'C0ORDERS', '', '\x7b22616c696173223a2273686f70222c2273797374656d223a2238353739383037353332343031373838373530222c226461746162617365223a22746573745f33222c22736368656d61223a227075626c6963222c22746f6f6c223a22676f6c616e672d6d696772617465222c2266726f6d223a22222c22746f223a2231222c226261636b7570223a22222c227374657073223a5b7b226e616d65223a22315f6e6f746573222c22646f776e223a66616c73652c2266696c65223a22315f6e6f7465732e75702e73716c222c2273756d223a2239353936343061333639663732326566353531306166346261636335306336323462323138306334626233653232336361323264326231356364616232633831222c226279746573223a35312c226d6f6465223a227472616e73616374696f6e222c2266726f6d223a22222c22746f223a2231222c22726573756d65223a66616c73652c22736b6970223a302c2272656d6f766573223a6e756c6c7d5d7d', '\x7b225469746c65223a2255702066726f6d2074686520626567696e6e696e6720746f2031222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e204e6f206c696e746572207761726e696e67732e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e3b2063616e20626520756e646f6e65227d5d2c224c696e6573223a5b5b7b2254657874223a22426c6f636b73206e6f7468696e672e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d2c7b22436f6465223a7b225469746c65223a22315f6e6f7465732e75702e73716c2c2073756d20393539363430613336396637222c2254657874223a22435245415445205441424c45206e6f7465732028696420696e74205052494d415259204b45592c20626f64792074657874293b227d7d2c7b2253656374696f6e223a7b225469746c65223a22486f772069742072756e73222c2256657264696374223a22222c2253756d6d617279223a5b7b2254657874223a22676f6c616e672d6d6967726174652c20506f737467726553514c203135227d5d2c224c696e6573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c207468656e2072657472696573206c617465722e227d5d2c5b7b2254657874223a224e6f74207265686561727365642e20426c6f636b696e6720697320657374696d6174656420627920746865206c696e74657227732072756c65732e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d', 'd85d8c070a3bb77532c5a76a6e909b46fc25fffb84a05b25613b139e906cdc88', '{leads}', 1, '00:30:00', false, false, '2027-01-05 16:57:52.140015+00', '2027-01-05 17:27:52.313586+00', NULL, '', '', '', false, 1, 1, 0, '2027-01-05 16:57:52.313586+00', '2027-01-05 16:57:52.693985+00', '2027-01-05 16:57:52.851006+00', '', 0, 0, '2027-01-05 16:57:52.724592+00', NULL, NULL, NULL, NULL, '\x7b225469746c65223a2231206d6967726174696f6e206170706c696564222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2273686f70206973206e6f7720617420312e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a22315f6e6f746573222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e203231206d73227d5d2c224c696e6573223a6e756c6c2c22427574746f6e73223a6e756c6c7d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d');
INSERT INTO dbbot.requests OVERRIDING SYSTEM VALUE VALUES (2, 1, 'pending', '2027-01-05 16:57:53.283086+00', 'command:FWI7QB2O43K2BCT5ZUGIKAESKG', 'migrate up', '{"command":"migrate up","args":{"database":"shop"}}', 'change', 'shop', 'production', '8579807532401788750', 'test_3', 'T0DEMO', 'U0ANA', '', 'C0ORDERS', '', '\x7b22616c696173223a2273686f70222c2273797374656d223a2238353739383037353332343031373838373530222c226461746162617365223a22746573745f33222c22736368656d61223a227075626c6963222c22746f6f6c223a22676f6c616e672d6d696772617465222c2266726f6d223a2231222c22746f223a2232222c226261636b7570223a22222c227374657073223a5b7b226e616d65223a22325f696e646578222c22646f776e223a66616c73652c2266696c65223a22325f696e6465782e75702e73716c222c2273756d223a2232363964393638353730343264613961343539366339623630353964643731646334656637393238393537616461336235376561363663623731616264636436222c226279746573223a34302c226d6f6465223a227472616e73616374696f6e222c2266726f6d223a2231222c22746f223a2232222c22726573756d65223a66616c73652c22736b6970223a302c2272656d6f766573223a6e756c6c7d5d7d', '\x7b225469746c65223a2255702066726f6d203120746f2032222c2256657264696374223a22676f6f64222c224c656164223a5b7b2254657874223a2231206d6967726174696f6e2e204e6f206c696e746572207761726e696e67732e204e6f20646f776e206d6967726174696f6e3a20325f696e6465782e227d5d2c225061727473223a5b7b2253656374696f6e223a7b225469746c65223a224261636b7570222c2256657264696374223a22626164222c2253756d6d617279223a5b7b2254657874223a227468657265206973206e6f207665726966696564206261636b7570227d5d2c224c696e6573223a5b5b7b2254657874223a224f6e6c792061206261636b75702063616e20756e646f20325f696e6465783a2074616b65206f6e65207769746820227d2c7b224b696e64223a226c69746572616c222c2254657874223a222f6462206261636b7570206e6f772073686f70227d2c7b2254657874223a222e227d5d5d2c22427574746f6e73223a6e756c6c7d7d2c7b2253656374696f6e223a7b225469746c65223a22325f696e646578222c2256657264696374223a22676f6f64222c2253756d6d617279223a5b7b2254657874223a22312073746174656d656e7420696e206f6e65207472616e73616374696f6e227d5d2c224c696e6573223a5b5b7b2254657874223a224c696e6520312c20227d2c7b224b696e64223a226c69746572616c222c2254657874223a2243524541544520494e444558227d2c7b2254657874223a223a20626c6f636b7320777269746573206f66206e6f746573207768696c6520697420726561647320657665727920726f7720283020726f77732c203020627974657329227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d2c7b22436f6465223a7b225469746c65223a22325f696e6465782e75702e73716c2c2073756d20323639643936383537303432222c2254657874223a2243524541544520494e444558206e6f7465735f626f6479204f4e206e6f7465732028626f6479293b227d7d2c7b2253656374696f6e223a7b225469746c65223a22486f772069742072756e73222c2256657264696374223a22222c2253756d6d617279223a5b7b2254657874223a22676f6c616e672d6d6967726174652c20506f737467726553514c203135227d5d2c224c696e6573223a5b5b7b2254657874223a22456163682073746174656d656e74207761697473206174206d6f73742032207320666f722061206c6f636b2c207468656e2072657472696573206c617465722e227d5d2c5b7b2254657874223a224e6f74207265686561727365642e20426c6f636b696e6720697320657374696d6174656420627920746865206c696e74657227732072756c65732e227d5d5d2c22427574746f6e73223a6e756c6c2c2250726f6f66223a747275657d7d5d2c224e6f746573223a6e756c6c2c22427574746f6e73223a6e756c6c7d', 'e1861d4f4b132ef55ace63956359788765f7ace9b8c10ce6d28f657d8422fb06', '{leads}', 1, '00:30:00', false, false, '2027-01-05 16:57:53.280064+00', '2027-01-05 17:27:53.280064+00', NULL, '', '', '', false, 0, 0, 0, NULL, NULL, NULL, '', 0, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO dbbot.samples VALUES ('shop', 1, '2027-01-05 16:57:00+00', 1, 1, 4, 197, 0, 0, 0, 7961959, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO dbbot.schedules VALUES ('checkpoint', 'done', '2027-01-05 16:57:51.416673+00', '2027-01-05 16:00:00+00');
INSERT INTO dbbot.schedules VALUES ('prune', 'done', '2027-01-05 16:57:51.416957+00', '2027-01-05 16:00:00+00');
INSERT INTO dbbot.schedules VALUES ('tick', 'done', '2027-01-05 16:57:51.416967+00', '2027-01-05 16:57:00+00');
INSERT INTO dbbot.schema_migrations VALUES (9, false);
INSERT INTO dbbot.tokens VALUES ('FO3MNSLMR5YBY6TVYPR2IPPKTY-1', 1, 1, '', '');
INSERT INTO dbbot.tokens VALUES ('DAT6K6B27QZAZSDKLRGHWFPSVH-2', 2, 5, '', '');
INSERT INTO dbbot.votes VALUES (1, 'T0DEMO', 'U0LEE', 0, true, '', '2027-01-05 16:57:52.313586+00');
INSERT INTO dbbot.workers OVERRIDING SYSTEM VALUE VALUES (1, 'example', '(development)', '2027-01-05 16:57:51.405212+00');
SELECT pg_catalog.setval('dbbot.messages_id_seq', 6, true);
SELECT pg_catalog.setval('dbbot.requests_id_seq', 2, true);
SELECT pg_catalog.setval('dbbot.workers_id_seq', 1, true);
ALTER TABLE ONLY dbbot.agent_tokens
    ADD CONSTRAINT agent_tokens_pkey PRIMARY KEY (id);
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
ALTER TABLE ONLY dbbot.samples
    ADD CONSTRAINT samples_pkey PRIMARY KEY (database, step, at);
ALTER TABLE ONLY dbbot.schedules
    ADD CONSTRAINT schedules_pkey PRIMARY KEY (key);
ALTER TABLE ONLY dbbot.schema_migrations
    ADD CONSTRAINT schema_migrations_pkey PRIMARY KEY (version);
ALTER TABLE ONLY dbbot.statement_readings
    ADD CONSTRAINT statement_readings_pkey PRIMARY KEY (database, at);
ALTER TABLE ONLY dbbot.tokens
    ADD CONSTRAINT tokens_pkey PRIMARY KEY (token);
ALTER TABLE ONLY dbbot.votes
    ADD CONSTRAINT votes_pkey PRIMARY KEY (request, team, member);
ALTER TABLE ONLY dbbot.workers
    ADD CONSTRAINT workers_pkey PRIMARY KEY (id);
CREATE INDEX agent_tokens_owner ON dbbot.agent_tokens USING btree (team, member);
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
CREATE UNIQUE INDEX requests_running ON dbbot.requests USING btree (system, catalog) WHERE ((state = 'running'::text) AND (command <> ALL (ARRAY['cancel'::text, 'terminate'::text, 'series'::text])));
CREATE UNIQUE INDEX requests_wish ON dbbot.requests USING btree (digest, system, catalog, command) WHERE (state = ANY (ARRAY['pending'::text, 'approved'::text, 'running'::text]));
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
