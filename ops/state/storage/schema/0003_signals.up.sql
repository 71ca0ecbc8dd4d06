-- Requests that end a session or its query run at the same time as others on the database, because they may be
-- necessary to free exactly those.
DROP INDEX dbbot.requests_running;
CREATE UNIQUE INDEX requests_running ON dbbot.requests (system, catalog) WHERE state = 'running' AND command NOT IN ('cancel', 'terminate');
