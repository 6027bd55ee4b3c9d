import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { expectNoDifference } from './simulated/child.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 12)

void test('every setup answers scripts as one undisturbed node does', () =>
  expectNoDifference((SEED - 1) * COUNT + 1, COUNT))
