// From the previous release to this checkout: node e2e/dist/upgrade/main.js <built checkout of the previous release>

import { upgradeDataPath, useOlderServer } from './upgrade.ts'

const [older] = process.argv.slice(2)
if (older === undefined) {
  process.stderr.write('usage: node e2e/dist/upgrade/main.js <folder of an older tsq>\n')
  process.exit(1)
}
for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  await upgradeDataPath(older, signal)
  process.stdout.write(`${signal}: the messages, ids and settings are kept\n`)
}
await useOlderServer(older)
process.stdout.write("this checkout's Queue and EventBus work with the older nsqd\n")
