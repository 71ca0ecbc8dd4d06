-- A value that changes with every change of the schema, of privileges and of roles.
SELECT to_json((
{{catalog revision}}
))
