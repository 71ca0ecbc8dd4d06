SELECT json_build_object('now', clock_timestamp())
