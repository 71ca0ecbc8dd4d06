-- The subscriptions of this database, and whether their changes arrive.
SELECT coalesce(json_agg(s), '[]') FROM (
  SELECT subname AS name, subenabled AS enabled,
    EXISTS (SELECT FROM pg_stat_subscription w WHERE w.subid = s.oid AND w.relid IS NULL AND w.pid IS NOT NULL) AS running,
    extract(epoch FROM clock_timestamp() - (SELECT max(last_msg_receipt_time) FROM pg_stat_subscription w WHERE w.subid = s.oid)) AS heard,
    (SELECT count(*) FROM pg_subscription_rel r WHERE r.srsubid = s.oid AND r.srsubstate <> 'r') AS copying,
    {{subscription errors}} AS errors
  FROM pg_subscription s
  WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
  ORDER BY 3, 1 LIMIT 100) s
