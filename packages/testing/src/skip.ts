import { spawnSync } from 'node:child_process'
import { networkInterfaces } from 'node:os'
import { after, before, it, type TestContext } from 'node:test'

/**
 * Returns the `skip` reason for a test whose tool is not installed.
 *
 * @param install how to get it, such as `apt-get install tshark`
 * @throws with `CI=true`, where every tool is required
 */
export function missingTool(name: string, install: string): string {
  const reason = `${name} not found: ${install}`
  if (process.env['CI'] === 'true') throw new Error(`${reason} (required because CI=true)`)
  return reason
}

/** Returns false if `command` is on the PATH, otherwise the result of {@link missingTool}. */
export function commandMissing(command: string, install: string): string | false {
  const { error } = spawnSync(command, ['--version'], { stdio: 'ignore' })
  return error !== undefined && missingTool(command, install)
}

/** The `skip` reason for a test of behaviour that exists only on Linux. */
export const LINUX_ONLY = process.platform !== 'linux' && 'requires Linux'

/** The `skip` reason for a test that uses `::1`, the only second loopback address that is portable. */
export function ipv6Missing(): string | false {
  const addresses = Object.values(networkInterfaces()).flat()
  return !addresses.some((one) => one?.address === '::1') && 'requires the IPv6 address ::1'
}

interface SuiteFunctions {
  readonly it: (name: string, body: (t: TestContext) => void | Promise<void>) => unknown
  readonly before: typeof before
  readonly after: typeof after
}

/**
 * Returns `it` and hooks that skip a suite test by test. With `describe(…, { skip })`, Node leaves the
 * suite's tests out of every count.
 */
export function skipEach(skip: string | false): SuiteFunctions {
  if (skip === false) return { it, before, after }
  return { it: (name) => it(name, { skip }), before: () => {}, after: () => {} }
}
