// dbbot on Railway, built from your copy of this repository at GitHub. Copy this file to .railway/railway.ts, and type:
//   npm install railway
//   DBBOT_SOURCE=acme/dbbot railway config apply
// The plan must delete nothing. If it does, answer no, and update Railway's CLI or use an empty project.
// Then set the variables that render.yaml lists, in Railway's dashboard. The next start sets dbbot up.
// Without them, type: railway ssh dbbot init
// A volume of Railway's trial has at most 0.5 GB. There, set sizeMB below to 500.
import { defineRailway, github, preserve, project, service, volume } from "railway/iac";

// This limits the file to dbbot's own resources. Without it, Railway deletes the project's other services and databases.
// See https://docs.railway.com/infrastructure-as-code#multi-repo-projects
export const partial = "dbbot";

const variables = [
  "DATABASE_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN", "DBBOT_LEADS", "DBBOT_CHANNEL", "DBBOT_REPOSITORY", "GIT_TOKEN",
  "DBBOT_BACKUPS", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "STAGING_DATABASE_URL", "DBBOT_STAGING_BRANCH",
  "DBBOT_VERCEL", "VERCEL_TOKEN", "NEON_API_KEY", "DBBOT_QUERY", "DBBOT_HIDE", "DBBOT_NAME", "DBBOT_OPERATOR",
  "DBBOT_HEALTH", "REDIS_URL", "DBBOT_STATISTICS", "DBBOT_BREAK_GLASS", "DBBOT_COMMENTS", "DBBOT_STATUSES",
  "DBBOT_ONE_LOGIN",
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
