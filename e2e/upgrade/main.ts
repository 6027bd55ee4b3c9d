// To an older tsq and back: node e2e/dist/upgrade/main.js <folder of an older tsq that is built>

import { TempFolder } from '@tsq/testing'

import { goBackWithFilters } from './filters.ts'
import { rollBackLeases } from './leases.ts'
import { rollBackRecords } from './records.ts'
import { upgradeAndBack } from './upgrade.ts'

const [older] = process.argv.slice(2)
if (older === undefined) {
  process.stderr.write('usage: node e2e/dist/upgrade/main.js <folder of an older tsq>\n')
  process.exit(1)
}
for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  using folder = new TempFolder('upgrade')
  const report = await upgradeAndBack(older, folder.path, signal)
  using leased = new TempFolder('leases')
  await rollBackLeases(older, leased.path, signal)
  process.stdout.write(`${signal}: nothing lost; the older one ${report.older} what has headers\n`)
}
using recorded = new TempFolder('records')
await rollBackRecords(older, recorded.path)
process.stdout.write('finished records: neither delivered nor lost\n')
await goBackWithFilters(older)
process.stdout.write('filtered channels: nothing lost\n')
