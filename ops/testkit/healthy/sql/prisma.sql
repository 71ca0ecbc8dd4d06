-- A schema as Prisma generates it. An empty line ends a transaction.
CREATE TYPE "Role" AS ENUM ('USER', 'ADMIN');
CREATE TABLE "User" (
  "id" SERIAL NOT NULL, "email" TEXT NOT NULL, "role" "Role" NOT NULL DEFAULT 'USER',
  "createdAt" TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP, CONSTRAINT "User_pkey" PRIMARY KEY ("id"));
CREATE UNIQUE INDEX "User_email_key" ON "User" ("email");
CREATE TABLE "Post" ("id" TEXT NOT NULL, "title" TEXT NOT NULL, "authorId" INTEGER NOT NULL, CONSTRAINT "Post_pkey" PRIMARY KEY ("id"));
ALTER TABLE "Post" ADD CONSTRAINT "Post_authorId_fkey" FOREIGN KEY ("authorId") REFERENCES "User" ("id") ON DELETE RESTRICT ON UPDATE CASCADE;
CREATE TABLE "_Likes" ("A" TEXT NOT NULL REFERENCES "Post", "B" INTEGER NOT NULL REFERENCES "User", CONSTRAINT "_Likes_AB_pkey" PRIMARY KEY ("A", "B"));
CREATE INDEX "_Likes_B_index" ON "_Likes" ("B");
INSERT INTO "User" ("email") SELECT n || '@example.com' FROM generate_series(1, 500) n;
INSERT INTO "Post" SELECT 'c' || n, 'Post ' || n, 1 + n % 500 FROM generate_series(1, 2000) n;

-- The application tries to insert, and rolls back if the row exists.
DO $$ BEGIN FOR n IN 1..300 LOOP INSERT INTO "User" ("email") VALUES ('new@example.com'); ROLLBACK; END LOOP; END $$

ANALYZE
