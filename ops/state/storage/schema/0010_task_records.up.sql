-- What background tasks remember (ops/rules/task).
CREATE TABLE dbbot.task_records (
    kind    text NOT NULL CHECK (octet_length(kind) <= 100),
    format  int NOT NULL, -- the version of the JSON
    key     text NOT NULL CHECK (octet_length(key) <= 1000),
    value   text NOT NULL CHECK (octet_length(value) <= 1048576),
    expires timestamptz, -- NULL for never
    PRIMARY KEY (kind, format, key)
);
