// Starts a command. This file and those in bin/ must load in Node 12, in order to say that it is too
// old. So they use neither top-level await nor `?.` and `??`, and import everything else dynamically.

const OLDEST_NODE = '26'
/** Node's own exit code for a top-level await that never settles. */
const UNSETTLED = 13

type Main = (args: string[]) => Promise<unknown>

/** An old Node is refused, because a command may load on it and then fail in the middle of its work. */
export async function launch(load: () => Promise<Main>): Promise<void> {
  if (rankOf(process.versions.node) < rankOf(OLDEST_NODE)) {
    process.stderr.write(
      `tsq needs Node ${OLDEST_NODE} or later, but ${process.execPath} is ${process.versions.node}.\n` +
        "Put a newer one from https://nodejs.org first on your PATH, or use tsq's container image.\n",
    )
    process.exitCode = 1
    return
  }
  const { useCompileCache } = await import('./compile-cache.ts')
  useCompileCache()
  const main = await load()
  process.once('beforeExit', failUnsettled)
  await main(process.argv.slice(2))
  process.off('beforeExit', failUnsettled)
}

/** A command that waits for something that can no longer happen must not report success. */
function failUnsettled(): void {
  if (process.exitCode === undefined) process.exitCode = UNSETTLED
}

function rankOf(version: string): number {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major * 1_000 + minor
}
