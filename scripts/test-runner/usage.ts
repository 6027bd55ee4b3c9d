import { readFileSync } from 'node:fs'

export interface Usage {
  /** Of this process and, on Linux, of the children that it has waited for. */
  readonly cpuSeconds: number
  /** How long the main thread was ready to run without having a core. Linux only; 0 elsewhere. */
  readonly starvedSeconds: number
}

const TICKS_PER_SECOND = 100
/** The positions of `cutime` and `cstime` in /proc/self/stat, counted from the field after the command's name. */
const CHILD_TIME_FIELDS = [13, 14]

function numbersIn(file: string): number[] {
  if (process.platform !== 'linux') return []
  try {
    const text = readFileSync(file, 'latin1')
    return text
      .slice(text.lastIndexOf(')') + 1)
      .trim()
      .split(' ')
      .map(Number)
  } catch {
    // Some kernels and sandboxes lack the file. The usage only affects the order of later runs.
    return []
  }
}

/** What this process has used so far. */
export function readUsage(): Usage {
  const { user, system } = process.cpuUsage()
  const stat = numbersIn('/proc/self/stat')
  const childTicks = CHILD_TIME_FIELDS.reduce((sum, field) => sum + (stat[field] ?? 0), 0)
  const [, starvedNs = 0] = numbersIn('/proc/self/schedstat')
  return {
    cpuSeconds: (user + system) / 1e6 + childTicks / TICKS_PER_SECOND,
    starvedSeconds: starvedNs / 1e9,
  }
}
