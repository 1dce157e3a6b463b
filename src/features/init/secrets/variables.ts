// The names that every start needs. The rest of this folder is loaded only by an agent that has a secret.

/** The environment variable with the secret. */
export const SECRET_VARIABLE = "PROCONSUL_SECRET";
/** The one with the path of its file. */
export const SECRET_FILE_VARIABLE = "PROCONSUL_SECRET_FILE";
/** The member tag with the digest of the secret that an agent was started with. */
export const SECRET_TAG = "secret_digest";
/** How to get secrets that are right. */
export const GET_CURRENT = 'Get the current secrets with "proconsul secrets save"';
