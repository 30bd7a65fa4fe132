// Keeps live updates from swallowing clicks. A browser reports no click on an element that is replaced while the button is down.

const maxPressMs = 2000; // the page goes on after this, because a menu or a drag can hide the release

let pressed = null, timer = 0;
const postponed = new Map(); // the latest drawing of each box

// afterClick calls draw, which replaces the contents of box. While a click in box is under way, it waits for its end.
export function afterClick(box, draw) {
  if (box.contains(pressed)) return void postponed.set(box, draw);
  postponed.delete(box);
  draw();
}

function releaseIn(milliseconds) {
  clearTimeout(timer);
  timer = setTimeout(() => {
    pressed = null;
    for (const [box, draw] of postponed) afterClick(box, draw);
  }, milliseconds);
}

// watchClicks starts to track the pointer.
export function watchClicks() {
  addEventListener("pointerdown", (event) => { pressed = event.target; releaseIn(maxPressMs); }, true);
  for (const end of ["pointerup", "pointercancel"]) addEventListener(end, () => releaseIn(0), true); // the click event comes first
}
