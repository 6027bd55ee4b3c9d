// Ends with 0 where a daemon answers /ping with OK on one of the ports given.

const TIMEOUT_MS = 10_000

const ask = async (port) => {
  // The image runs this file as CommonJS, and a checkout as an ES module.
  const [{ once }, { get }] = await Promise.all([import('node:events'), import('node:http')])
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const [{ statusCode }] = await once(
    get(`http://127.0.0.1:${port}/ping`, { signal }).on('error', () => {}),
    'response',
  )
  if (statusCode !== 200) throw new Error(`the daemon on port ${port} is not well`)
}

Promise.any(process.argv.slice(2).map(ask)).then(
  () => process.exit(0),
  () => process.exit(1),
)
