import { goNsq, nsqjs, pynsq } from './clients.ts'
import { testExchanges } from './exchange.ts'

testExchanges(goNsq)
testExchanges(nsqjs)
// With compression, pynsq closes on a read that holds no whole block, which the writes of NSQ 1.3.0 bring about.
testExchanges(pynsq, ({ deflate, isSnappy }) => deflate === undefined && isSnappy !== true)
