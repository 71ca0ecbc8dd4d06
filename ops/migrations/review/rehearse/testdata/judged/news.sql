-- A newspaper's site: triggers, functions, views, blocks and settings.
CREATE SCHEMA stats;
CREATE TABLE authors (id serial PRIMARY KEY, name text NOT NULL, login varchar(30));
CREATE TABLE articles (id serial PRIMARY KEY, author int REFERENCES authors, title varchar(200) NOT NULL, body text, score int DEFAULT 0, published date, meta json);
CREATE TABLE comments (id serial PRIMARY KEY, article int NOT NULL, words text, ip cidr, hidden boolean);
CREATE TABLE stats.daily (day date PRIMARY KEY, views int);
CREATE TABLE drafts (id serial PRIMARY KEY, title text);
CREATE VIEW latest AS SELECT id, title FROM articles ORDER BY published DESC;
CREATE MATERIALIZED VIEW ranking AS SELECT author, count(*) AS n FROM articles GROUP BY author;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE INDEX articles_published ON articles (published);
CREATE INDEX comments_ip ON comments (ip);
INSERT INTO authors (name) SELECT 'Ada' FROM generate_series(1, 50);
INSERT INTO articles (author, title, score, published) SELECT 1 + i % 50, 'x', i, date '2020-01-01' + i % 1000 FROM generate_series(1, 12000) i;
INSERT INTO comments (article, words) SELECT i, 'so' FROM generate_series(1, 16000) i;

-- file: title_longer
ALTER TABLE articles ALTER COLUMN title TYPE varchar(300);
-- file: view_first
DROP VIEW latest;
ALTER TABLE articles ALTER COLUMN title TYPE varchar(300);
CREATE VIEW latest AS SELECT id, title, score FROM articles ORDER BY published DESC;
-- file: touched
CREATE TRIGGER touched BEFORE UPDATE ON articles FOR EACH ROW EXECUTE FUNCTION touch();
-- file: ip_as_inet
ALTER TABLE comments ALTER COLUMN ip TYPE inet;
-- file: meta_jsonb
ALTER TABLE articles ALTER COLUMN meta TYPE jsonb;
-- file: comments_of_articles
ALTER TABLE comments ADD CONSTRAINT comments_article FOREIGN KEY (article) REFERENCES articles (id) NOT VALID;
-- file: stats_path
SET search_path TO stats;
CREATE TABLE hourly (hour timestamptz PRIMARY KEY, views int);
-- file: score_index
CREATE INDEX articles_score ON articles (score);
-- file: drafts_index
CREATE INDEX drafts_title ON drafts (title);
-- file: hidden_set
ALTER TABLE comments ADD COLUMN seen boolean;
UPDATE comments SET seen = true WHERE id < 10;
-- file: hidden_all
UPDATE comments SET hidden = false;
-- file: hidden_required
ALTER TABLE comments ALTER COLUMN hidden SET NOT NULL, ALTER COLUMN hidden SET DEFAULT false;
-- file: by_block
DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_class WHERE relname = 'tags') THEN CREATE TABLE tags (id serial PRIMARY KEY); END IF; END $$;
-- file: ranking_again
REFRESH MATERIALIZED VIEW ranking;
-- file: ranking_indexed
CREATE UNIQUE INDEX ranking_author ON ranking (author);
-- file: search
ALTER TABLE articles ADD COLUMN search tsvector GENERATED ALWAYS AS (to_tsvector('simple', coalesce(body, ''))) STORED;
-- file: search_indexed
CREATE INDEX CONCURRENTLY articles_search ON articles USING gin (search);
-- file: numbers
CREATE SEQUENCE numbers; ALTER TABLE articles ADD COLUMN number bigint DEFAULT nextval('numbers');
-- file: login_lower
CREATE UNIQUE INDEX authors_login ON authors (lower(login));
-- file: body_stored
ALTER TABLE articles ALTER COLUMN body SET STORAGE external, ALTER COLUMN score SET STATISTICS 500;
-- file: secured
ALTER TABLE comments ENABLE ROW LEVEL SECURITY;
CREATE POLICY mine ON comments USING (true);
-- file: old_comments
DELETE FROM comments WHERE id < 100;
-- file: emptied
TRUNCATE drafts;
-- file: articles_logged
ALTER TABLE articles SET UNLOGGED;
-- file: by_function
CREATE FUNCTION widen() RETURNS void LANGUAGE plpgsql AS $$ BEGIN ALTER TABLE drafts ADD COLUMN body text; END $$;
SELECT widen();
