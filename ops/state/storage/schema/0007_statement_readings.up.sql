-- What the statements of each database have cost, to compare it after a release (statement_readings.go). A database has about fifty rows.
CREATE TABLE dbbot.statement_readings (
    database text NOT NULL CHECK (octet_length(database) <= 1000),
    at       timestamptz NOT NULL,
    format   int NOT NULL, -- the version of the JSON
    reading  text NOT NULL CHECK (octet_length(reading) <= 1048576),
    PRIMARY KEY (database, at)
);
