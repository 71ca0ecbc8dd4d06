-- Carts, and who may see them.
CREATE TABLE carts (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, -- not a uuid; on purpose
  note text DEFAULT 'a;b', "odd;name" text
);

ALTER TABLE carts ENABLE ROW LEVEL SECURITY;
/* one /* within */ another; */
CREATE POLICY mine ON carts USING (note = current_user);;
