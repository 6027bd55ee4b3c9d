// The cost of `track_ids` with many delayed messages, on in-memory files. Usage: node tracked-ids.speed.js <count>

import { locateMessage } from '../../src/peek/locate.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import { withSettings } from '../support/memory-broker.ts'
import { add, replace, TRACKED } from './jobs.ts'

const COUNT = Number(process.argv[2] ?? 100_000)
const DAY_MS = 86_400_000
const broker = withSettings({ ...TRACKED, dedupe_for: '5m' }, { maxBytesPerFile: 4_000_000 })
const topic = broker.t
const anyId = (): string => `job-${Math.floor(broker.random() * COUNT)}`

function measure(name: string, count: number, work: (i: number) => unknown): void {
  const before = process.cpuUsage()
  for (let i = 0; i < count; i++) {
    work(i)
    if (i % 1_000 === 999) broker.run()
  }
  const { user, system } = process.cpuUsage(before)
  console.log(`${name}: ${((user + system) / count).toFixed(2)} µs of CPU`)
}

broker.channel('t', 'c')
measure('add', COUNT, (i) => add(broker, `job-${i}`, 'x', DAY_MS + i))
console.log(`table: ${(topic.intake.tracked!.pending.table.bytes / COUNT).toFixed(1)} bytes per id`)
measure('lookup', 200_000, () => resolvePublishId(topic, anyId()))
measure('lookup with state', 1_000, () =>
  locateMessage(topic, resolvePublishId(topic, anyId())[0]!, 0),
)
measure('replace', 20_000, (i) => replace(broker, anyId(), `${i}`, DAY_MS))
measure('restart', 1, () => broker.afterKill())
