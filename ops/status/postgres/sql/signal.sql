-- Signals a session to cancel its query or to end, if everything about the session is still the same as in the plan. There are
-- only microseconds between this check and the signal, and no server gives a pid to a new session that soon.
-- If $7 is a time, the client's other sessions that have been idle since then end too, unless they have a purpose.
-- $8 is the purpose that the approvers saw. Cancelling a query ends only the purpose of a waiter.
SELECT json_build_object('found', count(*), 'sent', coalesce(bool_or(
  CASE $6 WHEN 'cancel' THEN pg_cancel_backend(pid) ELSE pg_terminate_backend(pid) END), false),
  'peers', sum((SELECT count(pg_terminate_backend(p.pid)) FROM pg_stat_activity p
    WHERE {{idle session of the same client}} AND p.state_change <= $7 AND {{purpose}} = '')))
FROM pg_stat_activity a
WHERE pid = $1 AND backend_start = $2
  AND CASE $6 WHEN 'cancel' THEN query_start ELSE xact_start END IS NOT DISTINCT FROM $3
  AND ($6 <> 'cancel' OR state = 'active')
  AND ({{purpose}} IN ('', $8) OR ($6 = 'cancel' AND {{purpose}} <> 'waiter'))
  AND datname = current_database() AND current_database() = $4
  AND (SELECT system_identifier::text FROM pg_control_system()) = $5
