/** The environment of the processes that tests start. */

/**
 * Returns the variables of this process without `NODE_EXTRA_CA_CERTS`. Tests bring their own
 * certificates, and with that variable Node takes longer to start.
 */
export function getChildEnvironment(): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _, ...others } = process.env
  return others
}

/**
 * Returns the variables for a package manager, which may need `NODE_EXTRA_CA_CERTS` to reach its
 * registry. Our Jest setup renames that variable, so that no other process inherits it.
 *
 * npm would wait five minutes for a response that never comes, which is longer than a test may take.
 */
export function getRegistryEnvironment(): NodeJS.ProcessEnv {
  const path = process.env['REGISTRY_CA_CERTS']
  return {
    ...process.env,
    ...(path && { NODE_EXTRA_CA_CERTS: path }),
    npm_config_prefer_offline: 'true',
    npm_config_fetch_timeout: '30000',
    npm_config_fetch_retries: '4',
    npm_config_fetch_retry_mintimeout: '1000',
    npm_config_fetch_retry_maxtimeout: '5000',
  }
}
