// Runs scripts as root on the machines, through the user's own `ssh` and its configuration.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'

import { defineOptions, text } from '@tsq/daemon'
import { formatDuration } from '@tsq/protocol'

/** A machine that stops responding ends the connection after a minute. */
const SSH_FLAGS = ['ConnectTimeout=15', 'ServerAliveInterval=15', 'ServerAliveCountMax=4']
/** ssh's exit code for its own errors. */
const EXIT_SSH_FAILED = 255
/** The exit code of `timeout`. */
const EXIT_TIMED_OUT = 124
const KEPT_ERROR_LINES = 5
/** The time limit of a step that waits for nothing in particular. */
export const STEP_MS = 5 * 60_000
/** A script that ignores SIGTERM is killed after this long. */
const KILL_AFTER_SECONDS = 10
/** For the login, and for the machine to end the script by itself. */
const GRACE_MS = 60_000
const MAX_TIMER_MS = 2 ** 31 - 1

export const sshOptions = defineOptions({
  sshUser: text({
    flag: 'ssh-user',
    default: '',
    doc: 'user to log in as; by default the one who last installed the cluster, or root. Any other than root needs sudo without a password',
    check: (user) => (/^(?:\w[\w.@-]*)?$/.test(user) ? undefined : 'must be the name of a user'),
  }),
})

export interface RunOptions {
  readonly input?: Buffer
  /** By default {@link STEP_MS}. */
  readonly limitMs?: number
  /** Gets each line of the output and of the errors, as it arrives. */
  readonly onLine?: (line: string) => void
}

/** Returns the script's output. @throws if it cannot be run, fails or exceeds its time limit. */
export type Remote = (host: string, script: string, options?: RunOptions) => Promise<string>

/** One word for a POSIX shell. */
export function quoted(word: string): string {
  return /^[\w./:=-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`
}

/** The machine enforces the time limit, since a script outlives its connection. A timer here covers a machine that cannot. */
export function overSsh(user: string): Remote {
  return async (host, script, { input, onLine, limitMs = STEP_MS } = {}) => {
    // sudo may leave /usr/local/bin out of the path.
    const whole = `PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n${script}`
    const limit = `timeout -k ${KILL_AFTER_SECONDS} ${limitMs / 1_000}`
    const command = `${user === 'root' ? '' : 'sudo -n '}${limit} sh -ec ${quoted(whole)}`
    const flags = SSH_FLAGS.flatMap((flag) => ['-o', flag])
    const child = spawn('ssh', ['-T', ...flags, '-l', user, '--', host, command])
    // A script that ends early reads nothing more, and its exit code says why.
    child.stdin.on('error', () => undefined).end(input)
    const output: string[] = []
    const errors: string[] = []
    createInterface({ input: child.stdout }).on('line', onLine ?? ((line) => output.push(line)))
    createInterface({ input: child.stderr }).on('line', (line) => {
      onLine?.(line)
      if (errors.push(line) > KEPT_ERROR_LINES) errors.shift()
    })
    let isLate = false
    const giveUp = (): void => {
      isLate = true
      child.kill('SIGKILL')
      // A proxy command of ssh may hold them open.
      for (const stream of [child.stdout, child.stderr]) stream.destroy()
    }
    const timer = setTimeout(giveUp, Math.min(limitMs + GRACE_MS, MAX_TIMER_MS))
    const [code] = await once(child, 'close')
      .catch((cause: Error) => {
        throw new Error(`cannot run ssh: ${cause.message}`, { cause })
      })
      .finally(() => clearTimeout(timer))
    if (isLate || code === EXIT_TIMED_OUT)
      throw new Error(`a step on ${host} has not ended within ${formatDuration(limitMs)}`)
    if (code === 0) return output.join('\n')
    const what = code === EXIT_SSH_FAILED ? `SSH to ${user}@${host}` : `a step on ${host}`
    const reason = onLine === undefined && errors.length > 0 ? `: ${errors.join(' ')}` : ''
    throw new Error(`${what} has failed${reason}`)
  }
}
