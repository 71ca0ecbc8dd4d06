-- A clinic, as a generator of migrations writes them: every name in quotation marks, one thing at a time.
CREATE TYPE "Kind" AS ENUM ('CHECKUP', 'SURGERY');
CREATE TABLE "Patient" ("id" SERIAL NOT NULL, "email" TEXT, "born" TIMESTAMP(3), CONSTRAINT "Patient_pkey" PRIMARY KEY ("id"));
CREATE TABLE "Visit" ("id" SERIAL NOT NULL, "patientId" INTEGER NOT NULL, "kind" "Kind" NOT NULL DEFAULT 'CHECKUP', "at" TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP, "cost" INTEGER, "remark" TEXT, CONSTRAINT "Visit_pkey" PRIMARY KEY ("id"));
CREATE TABLE "Room" ("id" TEXT NOT NULL, "floor" INTEGER, CONSTRAINT "Room_pkey" PRIMARY KEY ("id"));
INSERT INTO "Patient" ("email") SELECT i || '@example.org' FROM generate_series(1, 12000) i;
INSERT INTO "Visit" ("patientId", "cost") SELECT 1 + i % 12000, i FROM generate_series(1, 15000) i;

-- file: visit_patient
ALTER TABLE "Visit" ADD CONSTRAINT "Visit_patientId_fkey" FOREIGN KEY ("patientId") REFERENCES "Patient"("id") ON DELETE RESTRICT ON UPDATE CASCADE;
-- file: room_name
ALTER TABLE "Room" ADD COLUMN "name" TEXT NOT NULL;
-- file: visit_room
ALTER TABLE "Visit" ADD COLUMN "roomId" TEXT;
ALTER TABLE "Visit" ADD CONSTRAINT "Visit_roomId_fkey" FOREIGN KEY ("roomId") REFERENCES "Room"("id") ON DELETE SET NULL ON UPDATE CASCADE;
-- file: doctors
CREATE TABLE "Doctor" ("id" TEXT NOT NULL, "name" TEXT NOT NULL, CONSTRAINT "Doctor_pkey" PRIMARY KEY ("id"));
CREATE TABLE "_DoctorToVisit" ("A" TEXT NOT NULL, "B" INTEGER NOT NULL);
CREATE UNIQUE INDEX "_DoctorToVisit_AB_unique" ON "_DoctorToVisit"("A", "B");
CREATE INDEX "_DoctorToVisit_B_index" ON "_DoctorToVisit"("B");
ALTER TABLE "_DoctorToVisit" ADD CONSTRAINT "_DoctorToVisit_A_fkey" FOREIGN KEY ("A") REFERENCES "Doctor"("id") ON DELETE CASCADE ON UPDATE CASCADE;
ALTER TABLE "_DoctorToVisit" ADD CONSTRAINT "_DoctorToVisit_B_fkey" FOREIGN KEY ("B") REFERENCES "Visit"("id") ON DELETE CASCADE ON UPDATE CASCADE;
-- file: email_unique
CREATE UNIQUE INDEX "Patient_email_key" ON "Patient"("email");
-- file: email_required
ALTER TABLE "Patient" ALTER COLUMN "email" SET NOT NULL;
-- file: kind_more
ALTER TYPE "Kind" ADD VALUE 'THERAPY';
-- file: kind_exchanged
BEGIN;
CREATE TYPE "Kind_new" AS ENUM ('CHECKUP', 'SURGERY', 'CALL');
ALTER TABLE "Visit" ALTER COLUMN "kind" DROP DEFAULT;
ALTER TABLE "Visit" ALTER COLUMN "kind" TYPE "Kind_new" USING ("kind"::text::"Kind_new");
ALTER TYPE "Kind" RENAME TO "Kind_old";
ALTER TYPE "Kind_new" RENAME TO "Kind";
DROP TYPE "Kind_old";
ALTER TABLE "Visit" ALTER COLUMN "kind" SET DEFAULT 'CHECKUP';
COMMIT;
-- file: cost_bigint
ALTER TABLE "Visit" ALTER COLUMN "cost" SET DATA TYPE BIGINT;
-- file: remark_dropped_and_added
ALTER TABLE "Visit" DROP COLUMN "remark",
ADD COLUMN     "remark" JSONB;
-- file: insurance
ALTER TABLE "Patient" ADD COLUMN "insurance" TEXT NOT NULL DEFAULT 'none', ADD COLUMN "updatedAt" TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP;
-- file: updated_without_default
ALTER TABLE "Patient" ALTER COLUMN "updatedAt" DROP DEFAULT;
-- file: required_without_default
ALTER TABLE "Patient" ADD COLUMN "tenant" TEXT NOT NULL;
-- file: born_finer
ALTER TABLE "Patient" ALTER COLUMN "born" SET DATA TYPE TIMESTAMP(6);
-- file: at_zoned
ALTER TABLE "Visit" ALTER COLUMN "at" SET DATA TYPE TIMESTAMPTZ(3);
-- file: at_index
CREATE INDEX "Visit_at_idx" ON "Visit"("at" DESC);
-- file: at_unzoned
ALTER TABLE "Visit" ALTER COLUMN "at" SET DATA TYPE TIMESTAMP(3);
-- file: visit_key
ALTER TABLE "Visit" DROP CONSTRAINT "Visit_pkey" CASCADE, ADD CONSTRAINT "Visit_pkey" PRIMARY KEY ("id", "patientId");
-- file: drop_rooms
ALTER TABLE "Visit" DROP CONSTRAINT "Visit_roomId_fkey";
ALTER TABLE "Visit" DROP COLUMN "roomId";
DROP TABLE "Room";
-- file: index_renamed
ALTER INDEX "Patient_email_key" RENAME TO "patient_email";
-- file: patients_renamed
ALTER TABLE "Patient" RENAME TO "Person";
-- file: kind_lost
CREATE TYPE "Kind_new" AS ENUM ('SURGERY', 'CALL');
ALTER TABLE "Visit" ALTER COLUMN "kind" DROP DEFAULT;
ALTER TABLE "Visit" ALTER COLUMN "kind" TYPE "Kind_new" USING ("kind"::text::"Kind_new");
-- file: login_by_default
ALTER TABLE "Person" ADD COLUMN "login" TEXT NOT NULL DEFAULT '';
CREATE UNIQUE INDEX "Person_login_key" ON "Person"("login");
-- file: insurer_by_default
CREATE TABLE "Insurer" ("id" SERIAL NOT NULL, CONSTRAINT "Insurer_pkey" PRIMARY KEY ("id"));
ALTER TABLE "Person" ADD COLUMN "insurerId" INTEGER NOT NULL DEFAULT 1;
ALTER TABLE "Person" ADD CONSTRAINT "Person_insurerId_fkey" FOREIGN KEY ("insurerId") REFERENCES "Insurer"("id") ON DELETE RESTRICT ON UPDATE CASCADE;
-- file: insurer_there
CREATE TABLE "Insurer" ("id" SERIAL NOT NULL, CONSTRAINT "Insurer_pkey" PRIMARY KEY ("id"));
INSERT INTO "Insurer" DEFAULT VALUES;
ALTER TABLE "Person" ADD COLUMN "insurerId" INTEGER NOT NULL DEFAULT 1;
ALTER TABLE "Person" ADD CONSTRAINT "Person_insurerId_fkey" FOREIGN KEY ("insurerId") REFERENCES "Insurer"("id") ON DELETE RESTRICT ON UPDATE CASCADE;
