-- The interface of Supabase's Vault, from which webhooks read their keys. The real extension stays within its
-- database, so it is preferred. Source of the signatures: sql/supabase_vault--0.3.0.sql of supabase/vault.
DO $vault$
BEGIN
  CREATE EXTENSION supabase_vault;
EXCEPTION WHEN OTHERS THEN
  CREATE SCHEMA IF NOT EXISTS vault;
  CREATE TABLE vault.secrets (
    id uuid UNIQUE, name text UNIQUE, description text, secret text, key_id uuid, nonce bytea,
    created_at timestamptz, updated_at timestamptz);
  CREATE VIEW vault.decrypted_secrets AS
    SELECT id, name, description, secret, secret AS decrypted_secret, key_id, nonce, created_at, updated_at
    FROM vault.secrets;

  CREATE FUNCTION vault.create_secret(
      new_secret text, new_name text = NULL, new_description text = '', new_key_id uuid = NULL)
    RETURNS uuid LANGUAGE sql AS 'INSERT INTO vault.secrets (id) VALUES (gen_random_uuid()) RETURNING id';
  CREATE FUNCTION vault.update_secret(
      secret_id uuid, new_secret text = NULL, new_name text = NULL, new_description text = NULL, new_key_id uuid = NULL)
    RETURNS void LANGUAGE sql AS '';
END $vault$;
