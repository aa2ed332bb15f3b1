package pagetest

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"math/rand/v2"
)

// found is a box of a detector.
type found struct {
	Box   [4]int  `json:"box"`
	Label string  `json:"label"`
	Score float64 `json:"score"`
}

// street is a drawn picture of 640x426 pixels, and what a detector finds in it.
type street struct {
	jpeg  string
	boxes []found
}

// drawStreet draws a car, and a person too if the number is a multiple of four.
func drawStreet(number int) street {
	random := rand.New(rand.NewPCG(uint64(number), 7))
	img := image.NewRGBA(image.Rect(0, 0, 640, 426))
	fill := func(x, y, width, height int, c color.RGBA) {
		draw.Draw(img, image.Rect(x, y, x+width, y+height), image.NewUniform(c), image.Point{}, draw.Src)
	}
	tone := func(least, spread int) uint8 { return uint8(least + random.IntN(spread)) }

	fill(0, 0, 640, 240, color.RGBA{tone(150, 50), 200, 230, 255})
	for x := 0; x < 640; x += 110 {
		height := 70 + random.IntN(120)
		fill(x, 240-height, 96, height, color.RGBA{tone(130, 60), 135, 130, 255})
	}
	fill(0, 240, 640, 186, color.RGBA{75, 78, 84, 255})

	x, paint := 150+random.IntN(260), color.RGBA{tone(30, 220), tone(40, 150), tone(40, 200), 255}
	fill(x+40, 270, 120, 40, paint)
	fill(x+52, 278, 96, 28, color.RGBA{210, 230, 240, 255})
	fill(x, 310, 200, 46, paint)
	fill(x+24, 342, 36, 30, color.RGBA{20, 20, 20, 255})
	fill(x+140, 342, 36, 30, color.RGBA{20, 20, 20, 255})
	s := street{boxes: []found{{[4]int{x - 6, 264, x + 206, 378}, "car", float64(80+random.IntN(20)) / 100}}}

	if number%4 == 0 {
		fill(62, 170, 26, 28, color.RGBA{225, 185, 150, 255})
		fill(52, 200, 46, 64, color.RGBA{230, 160, 40, 255})
		fill(58, 264, 34, 56, color.RGBA{35, 45, 90, 255})
		s.boxes = append(s.boxes, found{[4]int{44, 162, 106, 326}, "person", 0.91})
	}

	var data bytes.Buffer
	jpeg.Encode(&data, img, nil) // a Buffer takes every write
	s.jpeg = data.String()
	return s
}
