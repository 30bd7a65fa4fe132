// The order of tags in a list of instances.

/**
 * sharedTagsLast returns a function that sorts the tags of one instance. A narrow column then cuts off those that all
 * instances share, and not the one that differs.
 *
 * @param {{tags: string[]}[]} instances
 * @returns {(tags: string[]) => string[]}
 */
export function sharedTagsLast(instances) {
  const shared = new Set(instances[0]?.tags.filter((tag) => instances.every((i) => i.tags.includes(tag))));

  return (tags) => tags.toSorted((a, b) => shared.has(a) - shared.has(b));
}
