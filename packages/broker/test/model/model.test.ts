import { test } from 'node:test'

import { checkModel } from './check.ts'

test('topics and channels follow the model in a few scenarios', () => checkModel(20))
