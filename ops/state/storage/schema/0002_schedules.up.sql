-- The schedules of dbbot's configuration file, and until when their work is handled. After a restart dbbot knows what it missed.
CREATE TABLE dbbot.schedules (
    key        text PRIMARY KEY CHECK (octet_length(key) <= 1000),
    expression text NOT NULL CHECK (octet_length(expression) <= 1000), -- with its time zone
    since      timestamptz NOT NULL, -- when the expression first appeared; dbbot does not make up for earlier times
    last       timestamptz           -- the newest time whose work was handled
);

-- Open incidents: a row exists from the beginning of an incident until its end.
CREATE TABLE dbbot.alarms (
    key      text PRIMARY KEY CHECK (octet_length(key) <= 1000),
    database text NOT NULL CHECK (octet_length(database) <= 1000),
    began    timestamptz NOT NULL,
    said     text NOT NULL CHECK (octet_length(said) <= 4096)
);
