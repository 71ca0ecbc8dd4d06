CREATE INDEX CONCURRENTLY carts_note ON carts (note);
COMMENT ON INDEX carts_note IS 'für die Übersicht';
-- that is all
