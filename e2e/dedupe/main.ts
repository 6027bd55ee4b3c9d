// The long form: node e2e/dist/dedupe/main.js --rounds 1000

import { runKillLoop } from '../crash/kill-loop.ts'
import { runLongForm } from '../crash/long-form.ts'
import { DedupeWorkload } from './workload.ts'

await runLongForm((kills) => runKillLoop(DedupeWorkload, kills), 'ids, each stored once')
