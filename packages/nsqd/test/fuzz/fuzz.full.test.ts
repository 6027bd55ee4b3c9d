import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { fuzz } from './fuzz.ts'

const SEEDS = 10

test('no input from clients, disks or replica streams crashes the process or exhausts memory', async () => {
  for (let seed = SEED; seed < SEED + SEEDS; seed++) await fuzz(seed)
})
