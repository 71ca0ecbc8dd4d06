-- The demo's sample data, and nothing that ever happened: two months of a shop that is busiest at this hour of every day, grows
-- a little, and whose server was away for twenty minutes this night. It ends where the real looks begin.
WITH shop AS MATERIALIZED (
    SELECT * FROM (VALUES ('shop', 1, 34e6), ('reporting', 0.1, 8e6)) of (database, load, bytes)
)
INSERT INTO dbbot.samples (database, step, at, looks, up, connections, usable, active, idle_in_transaction, blocked, size,
    seconds, transactions, rollbacks, hit, read, spent, deadlocks, temp_bytes)
SELECT database, step, at, step, CASE WHEN away THEN 0 ELSE step END, CASE WHEN NOT away THEN 8 + round(11 * busy) END, 37, round(3 * busy), round(busy), round(busy * random()),
    bytes * (1 - 0.004 * extract(epoch FROM now() - at) / 86400),
    60 * step, 60 * step * load * (2 + 13 * busy), 60 * step * busy / 20, 60 * step * load * 900 * busy, 60 * step * load * busy * (5 + 20 * random()),
    60 * step * load * (1 + 3 * busy * busy), 0, 0
FROM shop, LATERAL (
        SELECT 1, at FROM generate_series(date_trunc('minute', now()) - interval '1 day', now() - interval '1 minute', '1 minute') at
        UNION ALL SELECT 10, at FROM generate_series(date_bin('10 minutes', now() - interval '14 days', '2000-01-01'), now() - interval '1 day 10 minutes', '10 minutes') at
        UNION ALL SELECT 60, at FROM generate_series(date_trunc('hour', now()) - interval '60 days', now() - interval '14 days 1 hour', '1 hour') at
    ) past (step, at),
    LATERAL (SELECT
        (0.5 + 0.5 * cos(2 * pi() * extract(epoch FROM now() - at) / 86400)) * (0.85 + 0.15 * random()) AS busy,
        step = 1 AND at BETWEEN now() - interval '9 hours 20 minutes' AND now() - interval '9 hours' AS away) moment
ON CONFLICT DO NOTHING
