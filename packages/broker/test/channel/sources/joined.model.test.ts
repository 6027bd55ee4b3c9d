import { test } from 'node:test'

import { checkJoinedLogs } from './joined.model.ts'

test('the logs of a channel follow the model in a few scenarios', () => checkJoinedLogs(20))
