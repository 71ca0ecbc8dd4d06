-- A run in batches lets other requests on its database run, once it has taken its backup.
ALTER TABLE dbbot.requests ADD COLUMN IF NOT EXISTS lets_others_run boolean NOT NULL DEFAULT false;
DROP INDEX dbbot.requests_running;
CREATE UNIQUE INDEX requests_running ON dbbot.requests (system, catalog)
    WHERE state = 'running' AND command NOT IN ('cancel', 'terminate', 'series') AND NOT lets_others_run;
