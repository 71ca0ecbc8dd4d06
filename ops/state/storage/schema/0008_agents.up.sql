-- The tokens of coding agents, until somebody revokes them. Expired ones are deleted when their owner creates another one.
CREATE TABLE dbbot.agent_tokens (
    id      text PRIMARY KEY,
    hash    bytea NOT NULL CHECK (octet_length(hash) = 32), -- SHA-256 of the secret text
    team    text NOT NULL,
    member  text NOT NULL,
    created timestamptz NOT NULL,
    expires timestamptz NOT NULL,
    used    timestamptz -- accurate to a minute
);
CREATE INDEX agent_tokens_owner ON dbbot.agent_tokens (team, member);
