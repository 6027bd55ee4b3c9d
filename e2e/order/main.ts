// The long form: node e2e/dist/order/main.js --rounds 1000

import { runKillLoop } from '../crash/kill-loop.ts'
import { runLongForm } from '../crash/long-form.ts'
import { OrderWorkload } from './workload.ts'

await runLongForm((kills) => runKillLoop(OrderWorkload, kills), 'messages, each in its order')
