import sys
import framedb
from transformers import pipeline

detector = pipeline("object-detection", "facebook/detr-resnet-50")
job = framedb.job(sys.argv[1], "boxes", kind="image")
job.run(lambda photo: detector(photo.image()))
job.export("boxes.csv")
