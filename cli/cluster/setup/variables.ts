/** Writes the variables with which the client and the command connect. */

import { badArguments } from '../../core/cli-error.js'

/** Values by name. */
export type Variables = Readonly<Record<string, string>>

/** Returns the variables for endpoints, and for the certificates whose paths `toPath` gives. */
export function toConnectionVariables(
  endpoints: readonly string[],
  toPath: (name: string) => string,
): Variables {
  return {
    CONCLAVE_ENDPOINTS: endpoints.join(),
    CONCLAVE_CACERT: toPath('ca.pem'),
    CONCLAVE_CERT: toPath('cert.pem'),
    CONCLAVE_KEY: toPath('key.pem'),
  }
}

/** Returns lines that a shell, systemd and `node --env-file` all read alike. @throws {CliError} */
export function formatVariables(variables: Variables, prefix = ''): string {
  return Object.entries(variables)
    .map(([name, value]) => `${prefix}${name}=${quote(value)}\n`)
    .join('')
}

/** Returns one word for a shell or a file of variables. @throws {CliError} if no form suits both. */
export function quote(text: string): string {
  if (/^[\w.,:/@%+=-]+$/.test(text)) return text
  if (!/['\p{Cc}]/u.test(text)) return `'${text}'`
  if (!/["$`\\!\p{Cc}]/u.test(text)) return `"${text}"`
  throw badArguments(
    `cannot write ${JSON.stringify(text)} into a file of variables: choose a name without quotation marks and control characters`,
  )
}
