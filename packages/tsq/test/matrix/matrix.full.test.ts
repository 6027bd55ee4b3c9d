// The columns in which faults were found. The release tests beside this file play all of them.

import { testMatrix } from './play.ts'

testMatrix('without NATS', [
  '`tsq drain`',
  '`POST /drain`',
  'delete the topic',
  'change while a node is down',
  'add a node',
])
testMatrix('replicated', ['`tsq drain`', 'remove a node', 'partition', 'back up and restore'])
