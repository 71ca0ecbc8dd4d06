-- The alarm state (ops/status/alarm): open incidents, and what people said about them. It is one row, because every check evaluates
-- everything together. It replaces dbbot.alarms.
CREATE TABLE dbbot.board (
    only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    turn     bigint NOT NULL,                                           -- counts the changes
    alarms   text NOT NULL CHECK (octet_length(alarms) <= 4194304)      -- JSON
);
INSERT INTO dbbot.board (turn, alarms) VALUES (0, '{}');
