-- The interface of http. Each request gets the status 200 and an empty JSON object.
-- Source of the signatures: http--1.7.sql of pramsey/pgsql-http.
CREATE DOMAIN http_method AS text;
CREATE DOMAIN content_type AS text;
CREATE TYPE http_header AS (field varchar, value varchar);
CREATE TYPE http_response AS (status int, content_type varchar, headers http_header[], content varchar);
CREATE TYPE http_request AS (
  method http_method, uri varchar, headers http_header[], content_type varchar, content varchar);

CREATE FUNCTION http(request http_request, OUT response http_response) LANGUAGE plpgsql AS $$
BEGIN
  RAISE INFO SQLSTATE 'DB001';
  response := '(200,application/json,{},{})';
END $$;
CREATE FUNCTION http_head(uri varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_get(uri varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_get(uri varchar, data jsonb) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_post(uri varchar, data jsonb) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_post(uri varchar, content varchar, content_type varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_put(uri varchar, content varchar, content_type varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_patch(uri varchar, content varchar, content_type varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_delete(uri varchar) RETURNS http_response RETURN http(NULL);
CREATE FUNCTION http_delete(uri varchar, content varchar, content_type varchar) RETURNS http_response RETURN http(NULL);

CREATE FUNCTION http_header(field varchar, value varchar) RETURNS http_header RETURN ROW(field, value)::http_header;
CREATE FUNCTION http_headers(VARIADIC args text[]) RETURNS http_header[] IMMUTABLE RETURN '{}'::http_header[];

CREATE FUNCTION http_set_curlopt(curlopt varchar, value varchar) RETURNS bool RETURN true;
CREATE FUNCTION http_reset_curlopt() RETURNS bool RETURN true;
CREATE FUNCTION http_list_curlopt() RETURNS TABLE (curlopt text, value text)
  LANGUAGE sql AS 'SELECT NULL, NULL WHERE false';

CREATE FUNCTION urlencode(string varchar) RETURNS text IMMUTABLE RETURN string;
CREATE FUNCTION urlencode(string bytea) RETURNS text IMMUTABLE RETURN encode(string, 'hex');
CREATE FUNCTION urlencode(data jsonb) RETURNS text IMMUTABLE RETURN data::text;
CREATE FUNCTION text_to_bytea(data text) RETURNS bytea IMMUTABLE RETURN textsend(data);
CREATE FUNCTION bytea_to_text(data bytea) RETURNS text IMMUTABLE RETURN encode(data, 'escape');
