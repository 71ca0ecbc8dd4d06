-- What the run of a request did. It stays NULL if an older version of dbbot ends the run.
ALTER TABLE dbbot.requests ADD COLUMN IF NOT EXISTS result jsonb;
