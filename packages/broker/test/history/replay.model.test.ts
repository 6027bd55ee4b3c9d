import { test } from 'node:test'

import { checkSeeks } from './replay.model.ts'

test('seeks follow the model in a few scenarios', () => checkSeeks(15))
