-- Whether a session can write, and where default_transaction_read_only comes from. A replica never accepts writes.
SELECT json_build_object('read_only', setting = 'on', 'source', source)
FROM pg_settings WHERE name = 'default_transaction_read_only'
