import { test } from 'node:test'

import { checkAdoptions } from './joined.model.ts'

test('adoptions follow the model in a few scenarios', () => checkAdoptions(20))
