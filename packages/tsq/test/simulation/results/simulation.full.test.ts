import { test } from 'node:test'

import { simulate, simulateSeeds } from '../run.ts'

void test('results, watches and stops hold on every setup, while its nodes fail', () =>
  simulate(10, 'results'))

void test('a failover undoes a delivery, and a stop is confirmed before the worker hears of that', () =>
  simulateSeeds(9090074, 1, 'results'))
