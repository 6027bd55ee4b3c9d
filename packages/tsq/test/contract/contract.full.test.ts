import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { FIRST_CHILDREN_SEED } from './children.ts'
import { FIRST_FILTER_SEED } from './filters.ts'
import { FIRST_RESULT_SEED } from './results.ts'
import { expectNoDifference } from './simulated/child.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 12)

void test('every setup answers scripts as one undisturbed node does', () =>
  expectNoDifference((SEED - 1) * COUNT + 1, COUNT))

void test('so does every setup with filters on its channels', () =>
  expectNoDifference(FIRST_FILTER_SEED + ((SEED * 4) % 999_996), 4))

void test('so does every setup with results, watches and stops', () =>
  expectNoDifference(FIRST_RESULT_SEED + ((SEED * 4) % 999_996), 4))

void test('so does every setup with jobs that have children', () =>
  expectNoDifference(FIRST_CHILDREN_SEED + ((SEED * 4) % 999_996), 4))
