/**
 * This process's environment, for a child that downloads nothing.
 * Node takes longer to read a bundle of extra certificates than to start.
 */
export function envWithoutExtraCertificates(): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _, ...env } = process.env
  return env
}
