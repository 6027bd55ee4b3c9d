// `tsq/memberlist`: gossip membership, compatible with HashiCorp's memberlist.

export * from '@tsq/memberlist'
