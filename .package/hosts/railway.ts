// dbbot on Railway, built from your copy of this repository at GitHub.
// cmd/dbbot/docs/hosts.md has the steps, and explains the variables.
import { defineRailway, github, preserve, project, service, volume } from "railway/iac";

// This limits the file to dbbot's own resources. Without it, Railway deletes the project's other services and databases.
// See https://docs.railway.com/infrastructure-as-code#multi-repo-projects
export const partial = "dbbot";

const variables = [
  "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN", "DBBOT_LEADS", "DBBOT_CHANNEL", "DATABASE_URL", "DBBOT_OPERATOR",
  "DBBOT_NAME", "DBBOT_ONE_LOGIN", "DBBOT_REPOSITORY", "GIT_TOKEN", "REHEARSAL_URL", "DBBOT_BACKUPS",
  "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "DBBOT_AGE_IDENTITY", "DBBOT_ENCRYPT", "STAGING_DATABASE_URL",
  "DBBOT_STAGING_BRANCH", "DBBOT_VERCEL", "VERCEL_TOKEN", "DBBOT_STATUSES", "DBBOT_COMMENTS", "DBBOT_QUERY",
  "DBBOT_HIDE", "DBBOT_EXPORT", "DBBOT_BREAK_GLASS", "DBBOT_HEALTH", "DBBOT_HEARTBEAT_URL", "NEON_API_KEY",
  "DBBOT_STATISTICS", "REDIS_URL", "DBBOT_AUDIT_KEY",
];

export default defineRailway(() => {
  const source = process.env.DBBOT_SOURCE;
  if (!source) throw new Error("Set DBBOT_SOURCE to your copy of dbbot at GitHub, such as acme/dbbot.");

  const state = volume("dbbot", { sizeMB: 1024 });
  const dbbot = service("dbbot", {
    source: github(source),
    env: {
      RAILWAY_DOCKERFILE_PATH: ".package/Dockerfile",
      RAILWAY_RUN_UID: "0",
      ...Object.fromEntries(variables.map((name) => [name, preserve()])),
    },
    deploy: { drainingSeconds: 60 },
    volumeMounts: { "/var/lib/dbbot": state },
  });
  return project("dbbot", { resources: [state, dbbot] });
});
