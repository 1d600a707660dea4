//! Promise: a client that reaches a port without knowing a secret learns nothing, changes nothing, and keeps nobody
//! out.

mod bodies;
mod floods;
mod forms;
mod guesses;
mod peers;
mod replays;
mod shapes;
