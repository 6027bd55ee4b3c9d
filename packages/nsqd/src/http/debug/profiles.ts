import { Session } from 'node:inspector/promises'
import { getHeapSnapshot, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Records where the process spends its time; a `.cpuprofile` for Chrome and other tools. */
export async function cpuProfile(ms: number): Promise<Buffer> {
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.start')
    await new Promise((resolve) => setTimeout(resolve, ms))
    const { profile } = await session.post('Profiler.stop')
    return Buffer.from(JSON.stringify(profile))
  } finally {
    session.disconnect()
  }
}

/** Takes a `.heapsnapshot`. This blocks the event loop, and the result contains message bodies. */
export async function heapSnapshot(): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync<Buffer>(getHeapSnapshot()))
}

/** Runs a full garbage collection, which blocks the event loop. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  setFlagsFromString('--no-expose-gc')
  collect()
}

/** What keeps the process alive: kinds of resources and how many there are, the most frequent first. */
export function activeResources(): string {
  const counts = new Map<string, number>()
  for (const kind of process.getActiveResourcesInfo()) {
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a)
  return sorted.map(([kind, count]) => `${count} ${kind}\n`).join('')
}
