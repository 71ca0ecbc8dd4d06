-- A series runs at the same time as its statements.
DROP INDEX dbbot.requests_running;
CREATE UNIQUE INDEX requests_running ON dbbot.requests (system, catalog) WHERE state = 'running' AND command NOT IN ('cancel', 'terminate', 'series');
