-- A nightly batch has read a table that is larger than the cache, sorted it on disk and replaced a report. An empty line ends a
-- transaction.
CREATE TABLE visit (id bigserial PRIMARY KEY, page text);
INSERT INTO visit (page) SELECT repeat('p', 1500) || n % 100 FROM generate_series(1, 5000) n;
CREATE TABLE report (page text, visits bigint);

SET work_mem = '64kB';
DO $$ BEGIN FOR night IN 1..14 LOOP
  DELETE FROM report;
  INSERT INTO report SELECT right(page, 2), count(*) FROM visit GROUP BY 1;
END LOOP; END $$;
SELECT count(DISTINCT page) FROM visit;

ANALYZE
