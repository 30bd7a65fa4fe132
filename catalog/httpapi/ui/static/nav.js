// The navigation bar. On a narrow screen it scrolls, and fades out at a side that has more entries.

export function showMore(nav) {
  const update = () => {
    nav.classList.toggle("before", nav.scrollLeft > 4);
    nav.classList.toggle("after", nav.scrollLeft + nav.clientWidth < nav.scrollWidth - 4);
  };
  nav.addEventListener("scroll", update, { passive: true });
  new ResizeObserver(update).observe(nav);
}
