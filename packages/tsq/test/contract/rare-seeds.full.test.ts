// Seeds whose scripts meet a situation that the first few do not. After a change to the generator,
// the mutants named "setups" show whether they still do.

import { test } from 'node:test'

import { expectNoDifference } from './simulated/child.ts'

void test('a schedule runs before its queue is declared', () =>
  expectNoDifference(31, 1, 'partitioned'))

void test("a new consumer's history exceeds max_depth", () =>
  expectNoDifference(51, 1, 'partitioned'))

void test('a channel is created in the past through one address', () =>
  expectNoDifference(86, 1, 'partitioned'))

void test('a bulk is ordered by its data, and goes through a pool', () =>
  expectNoDifference(238, 1, 'discovered'))

void test('a replacement in another partition is discarded', () =>
  expectNoDifference(1339, 1, 'node-down'))

void test('a node is killed during a replay of recorded jobs', () =>
  expectNoDifference(1876, 1, 'restarting'))

void test('a node restarts while a promoted message waits in its key', () =>
  expectNoDifference(335, 1, 'restarting'))

void test('a finished job from the single node is replaced in another partition, and cancelled', () =>
  expectNoDifference(13, 1, 'growing'))

void test('a conversion was never confirmed, and a node is down at the next change', () =>
  expectNoDifference(10620334, 1, 'growing'))

void test('an operator has removed a declared setting, and a new node learns of the queue during a declaration', () =>
  expectNoDifference(10620484, 1, 'growing'))

void test("the topic of a grown queue gets the queue's order for its other channels", () =>
  expectNoDifference(10620521, 1, 'growing'))

void test('a bulk is refused at its first job, and the workers then make room for the others', () =>
  expectNoDifference(80400011, 1, 'embedded'))

void test('a job is cancelled in a paused topic, whose stream is compacted before a handover', () =>
  expectNoDifference(80400017, 1, 'growing'))

void test('a seek to a message id does not fit, and only one node has that message', () =>
  expectNoDifference(80400213, 1, 'discovered'))
