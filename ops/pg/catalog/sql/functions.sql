-- name: functions
SELECT p.oid::bigint,
       p.tableoid AS system_table,
       nspname AS schema,
       proname AS name,
       p.oid::regprocedure AS signature,
       pg_get_userbyid(proowner) AS owner,
       pg_get_userbyid(nspowner) AS schema_owner,
       coalesce(proacl, acldefault('f', proowner)) AS acl,
       proacl IS NOT NULL AS has_own_grants,
       (SELECT lanname FROM pg_language WHERE oid = prolang) AS language,
       (SELECT typname FROM pg_type WHERE oid = prorettype) AS result_type,
       proretset AS returns_rows,
       prorettype = 'trigger'::regtype AS is_trigger,
       prosecdef AS runs_as_owner,
       EXISTS (SELECT FROM unnest(proconfig) setting WHERE starts_with(setting, 'search_path=')) AS sets_search_path
FROM pg_proc p
JOIN pg_namespace n ON n.oid = pronamespace
WHERE p.oid = selected.oid;

-- name: function_arguments
SELECT ARRAY(SELECT name
             FROM unnest(proargnames, proargmodes) arguments (name, mode)
             WHERE coalesce(mode, 'i') IN ('i', 'b', 'v')) AS argument_names,
       ARRAY(SELECT (SELECT typname FROM pg_type WHERE oid = argument)
             FROM unnest(proargtypes::oid[]) argument) AS argument_types,
       pronargdefaults AS optional_count,
       EXISTS (SELECT FROM pg_type WHERE oid = ANY (proargtypes) AND typtype = 'p') AS has_pseudo_argument
FROM pg_proc
WHERE oid = parent.oid;

-- name: function_body
-- May wait for a lock on a table in a parsed body.
SELECT prosrc AS source, pg_get_function_sqlbody(oid) AS parsed_body
FROM pg_proc
WHERE oid = parent.oid;

-- name: function_definition
-- May wait for a lock on a table in a parsed body.
SELECT pg_get_functiondef(parent.oid) AS definition
WHERE parent.language IN ('sql', 'plpgsql');
