-- Whether no schema has a function for one of some calls, whatever the types of its arguments are. $1 has the names,
-- and $2 the numbers of arguments. A call of a type's name is a cast.
SELECT to_json(EXISTS (
  SELECT FROM ROWS FROM (json_array_elements_text($1::json), json_array_elements_text($2::json)) AS call (name, count)
  WHERE NOT EXISTS (SELECT FROM pg_type WHERE typname = call.name::name)
    AND NOT EXISTS (SELECT FROM pg_proc WHERE proname = call.name::name
      AND (prokind = 'a' OR call.count::int >= pronargs - pronargdefaults
        AND (call.count::int <= pronargs OR provariadic <> 0)))))
