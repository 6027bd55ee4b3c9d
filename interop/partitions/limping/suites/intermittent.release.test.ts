import { test } from 'node:test'

import { AT_ONCE, playRows } from './suite.ts'

// All such rows take hours, so `../main.ts` plays the others.
const ROWS = [
  'long:network:cut',
  'short:process:both:frozen',
  'stalls:disk:both:hung',
  'loss:30:both',
  'second',
]

test('a fault comes and goes', AT_ONCE, (t) => playRows(t, ...ROWS))
