-- The newest lines that the server has logged about this database. A reading role may not open the log files. A superuser must
-- have created this function for dbbot (see ServerLogSetupSQL). The answer is null if the server logs no errors, or not in the
-- format that this function reads. A function that returns lines can read another format, such as stderr.
SELECT CASE WHEN current_setting('log_min_messages') NOT IN ('fatal', 'panic') AND (count(l) > 0
  OR current_setting('logging_collector') = 'on' AND current_setting('log_destination') LIKE '%jsonlog%')
  THEN coalesce(json_agg(l), '[]') ELSE 'null' END FROM (SELECT at, severity, message FROM dbbot_log.recent() ORDER BY at DESC LIMIT 5000) l
