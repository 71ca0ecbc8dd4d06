-- Roles whose password is stored as an MD5 hash. Only superusers may see that.
SELECT json_build_object('count', count(*), 'first', (array_agg(quote_ident(rolname) ORDER BY rolname))[:10])
FROM pg_authid WHERE rolcanlogin AND rolpassword LIKE 'md5%'
