-- The interface of pg_cron. Its functions store no job. Source of the signatures: the scripts of citusdata/pg_cron.
CREATE SCHEMA IF NOT EXISTS cron;
GRANT USAGE ON SCHEMA cron TO PUBLIC;

CREATE TABLE cron.job (
  jobid bigint UNIQUE, schedule text, command text, nodename text, nodeport int, database text, username text,
  active bool, jobname text, UNIQUE (jobname, username));
CREATE TABLE cron.job_run_details (
  jobid bigint, runid bigint, job_pid int, database text, username text, command text, status text,
  return_message text, start_time timestamptz, end_time timestamptz);
GRANT SELECT ON cron.job, cron.job_run_details TO PUBLIC;

CREATE FUNCTION cron.schedule(schedule text, command text) RETURNS bigint RETURN 1;
CREATE FUNCTION cron.schedule(job_name text, schedule text, command text) RETURNS bigint RETURN 1;
CREATE FUNCTION cron.schedule_in_database(
    job_name text, schedule text, command text, database text, username text = NULL, active bool = true)
  RETURNS bigint RETURN 1;

CREATE FUNCTION cron.unschedule(job_id bigint) RETURNS bool RETURN true;
CREATE FUNCTION cron.unschedule(job_name text) RETURNS bool RETURN true;
CREATE FUNCTION cron.alter_job(
    job_id bigint, schedule text = NULL, command text = NULL, database text = NULL, username text = NULL,
    active bool = NULL)
  RETURNS void BEGIN ATOMIC END;
