-- Lorries and where they were: tables in parts.
CREATE TABLE lorries (id bigint PRIMARY KEY, plate text NOT NULL);
CREATE TABLE depots (id bigint PRIMARY KEY, name text);
CREATE TABLE positions (lorry bigint NOT NULL, at timestamptz NOT NULL, lat real, lon real, speed smallint, state text) PARTITION BY RANGE (at);
CREATE TABLE positions_2025 PARTITION OF positions FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
CREATE TABLE positions_2026 PARTITION OF positions FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
CREATE TABLE trips (id bigint NOT NULL, region text NOT NULL, km int, depot bigint) PARTITION BY LIST (region);
CREATE TABLE trips_north PARTITION OF trips FOR VALUES IN ('north');
CREATE TABLE trips_rest PARTITION OF trips DEFAULT;
CREATE TABLE trips_archive (id bigint NOT NULL, region text NOT NULL, km int, depot bigint);
CREATE INDEX positions_state ON positions (state);
INSERT INTO lorries SELECT i, 'B-' || i FROM generate_series(1, 12000) i;
INSERT INTO depots VALUES (1, 'Mitte');
INSERT INTO positions SELECT 1 + i % 12000, timestamptz '2025-06-01' + i * interval '20 min', 1, 1, 80, 'ok' FROM generate_series(1, 26000) i;
INSERT INTO trips SELECT i, CASE WHEN i % 2 = 0 THEN 'north' ELSE 'east' END, i, 1 FROM generate_series(1, 24000) i;
INSERT INTO trips_archive SELECT i, 'south', i, 1 FROM generate_series(1, 12000) i;

-- file: next_year
CREATE TABLE positions_2027 PARTITION OF positions FOR VALUES FROM ('2027-01-01') TO ('2028-01-01');
-- file: index_of_all
CREATE INDEX positions_lorry ON positions (lorry, at);
-- file: index_of_one
CREATE INDEX CONCURRENTLY positions_2026_speed ON positions_2026 (speed);
-- file: index_dropped
DROP INDEX positions_state;
-- file: key_of_all
ALTER TABLE positions ADD PRIMARY KEY (lorry, at);
-- file: to_lorries
ALTER TABLE positions ADD CONSTRAINT positions_lorry FOREIGN KEY (lorry) REFERENCES lorries;
-- file: heading
ALTER TABLE positions ADD COLUMN heading smallint;
-- file: speed_wider
ALTER TABLE positions ALTER COLUMN speed TYPE int;
-- file: state_required
ALTER TABLE positions ALTER COLUMN state SET NOT NULL;
-- file: speed_checked
ALTER TABLE positions ADD CONSTRAINT sane CHECK (speed < 200) NOT VALID;
-- file: speed_validated
ALTER TABLE positions VALIDATE CONSTRAINT sane;
-- file: old_year_away
ALTER TABLE positions DETACH PARTITION positions_2025;
-- file: old_year_dropped
DROP TABLE positions_2025;
-- file: south_beside_default
CREATE TABLE trips_south PARTITION OF trips FOR VALUES IN ('south-west');
-- file: archive_attached
ALTER TABLE trips ATTACH PARTITION trips_archive FOR VALUES IN ('south');
-- file: prove_first
CREATE TABLE trips_moon (id bigint NOT NULL, region text NOT NULL, km int, depot bigint, CHECK (region = 'moon'));
ALTER TABLE trips ATTACH PARTITION trips_moon FOR VALUES IN ('moon');
-- file: trips_unique
CREATE UNIQUE INDEX trips_id ON trips (id, region);
-- file: trips_depot
ALTER TABLE trips ADD FOREIGN KEY (depot) REFERENCES depots (id);
-- file: trips_km_filled
UPDATE trips SET km = 0 WHERE km IS NULL;
-- file: north_renamed
ALTER TABLE trips_north RENAME TO trips_up;
