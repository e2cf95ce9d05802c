"""Full-reference metrics, which compare a video with a reference video frame by frame."""
