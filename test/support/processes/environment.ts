/** The environment of the processes that tests start. */

/**
 * Returns the variables of this process without `NODE_EXTRA_CA_CERTS`. Tests bring their own
 * certificates, and with that variable Node 20 takes three times as long to start.
 */
export function getChildEnvironment(): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _, ...others } = process.env
  return others
}
