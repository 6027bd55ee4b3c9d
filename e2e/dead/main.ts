// The long form: node e2e/dist/dead/main.js --rounds 1000

import { runKillLoop } from '../crash/kill-loop.ts'
import { runLongForm } from '../crash/long-form.ts'
import { DeadLetterWorkload } from './workload.ts'

await runLongForm(
  (kills) => runKillLoop(DeadLetterWorkload, kills),
  'messages, each a dead letter once',
)
