-- What the run of a request did.
ALTER TABLE dbbot.requests ADD COLUMN IF NOT EXISTS result jsonb;
