-- The interface of pg_net. Source of the signatures: sql/pg_net.sql of supabase/pg_net.
CREATE SCHEMA IF NOT EXISTS net;
GRANT USAGE ON SCHEMA net TO PUBLIC;

CREATE DOMAIN net.http_method AS text;
CREATE TYPE net.request_status AS ENUM ('PENDING', 'SUCCESS', 'ERROR');
CREATE TYPE net.http_response AS (status_code int, headers jsonb, body text);
CREATE TYPE net.http_response_result AS (status net.request_status, message text, response net.http_response);

-- There is no table of requests, because the worker of a copied server might read it.
CREATE TABLE net._http_response (
  id bigint, status_code int, content_type text, headers jsonb, content text, timed_out bool, error_msg text,
  created timestamptz);
GRANT ALL ON net._http_response TO PUBLIC;

CREATE FUNCTION net.http_get(url text, params jsonb = '{}', headers jsonb = '{}', timeout_milliseconds int = 5000)
  RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RAISE INFO SQLSTATE 'DB001'; RETURN 1; END $$;
CREATE FUNCTION net.http_post(
    url text, body jsonb = '{}', params jsonb = '{}', headers jsonb = '{}', timeout_milliseconds int = 5000)
  RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RAISE INFO SQLSTATE 'DB001'; RETURN 1; END $$;
CREATE FUNCTION net.http_delete(
    url text, params jsonb = '{}', headers jsonb = '{}', timeout_milliseconds int = 5000, body jsonb = NULL)
  RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RAISE INFO SQLSTATE 'DB001'; RETURN 1; END $$;

CREATE FUNCTION net._http_collect_response(request_id bigint, async bool = true)
  RETURNS net.http_response_result RETURN ROW('SUCCESS', 'ok', ROW(200, '{}', '{}'))::net.http_response_result;
CREATE FUNCTION net.http_collect_response(request_id bigint, async bool = true)
  RETURNS net.http_response_result RETURN net._http_collect_response(request_id);

CREATE FUNCTION net.worker_restart() RETURNS bool RETURN true;
CREATE FUNCTION net.check_worker_is_up() RETURNS void BEGIN ATOMIC END;
