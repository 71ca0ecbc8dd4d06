-- The state of the databases, minute by minute. Older samples are merged into longer steps (samples.go), so no database has
-- more than 13,000 rows.
CREATE TABLE dbbot.samples (
    database            text NOT NULL CHECK (octet_length(database) <= 1000),
    step                int NOT NULL CHECK (step IN (1, 10, 60)), -- length in minutes
    at                  timestamptz NOT NULL, -- beginning of the step
    looks               int NOT NULL,
    up                  int NOT NULL, -- readings that the database answered
    -- The highest values; NULL, which takes no space, if they could not be read.
    connections         int,
    usable              int,
    active              int,
    idle_in_transaction int,
    blocked             int,
    size                bigint,
    lag                 bigint, -- milliseconds
    lag_bytes           bigint,
    -- The sums of what happened during this number of seconds.
    seconds             bigint,
    transactions        bigint,
    rollbacks           bigint,
    hit                 bigint,
    read                bigint,
    spent               bigint, -- milliseconds
    deadlocks           bigint,
    temp_bytes          bigint,
    PRIMARY KEY (database, step, at)
);

-- The last values of the server's own counters, one row for each database. The next reading computes the increase.
CREATE TABLE dbbot.looks (
    database     text PRIMARY KEY CHECK (octet_length(database) <= 1000),
    at           timestamptz NOT NULL,
    running      bigint, -- seconds since the start of the server; NULL if it has never answered
    transactions bigint,
    rollbacks    bigint,
    hit          bigint,
    read         bigint,
    spent        bigint,
    deadlocks    bigint,
    temp_bytes   bigint
);
